/* endpoints.h - which node gets the next request.
 *
 * An endpoint is ready once it has replied to a hello, and until it leaves a request without reply.
 * Endpoints of another cluster are never used: a txid has no meaning there. Pure. */
#ifndef CLIENT_C_ENDPOINTS_H
#define CLIENT_C_ENDPOINTS_H

#include <stdbool.h>
#include <stdint.h>

enum { ENDPOINTS_MAX = 64, ENDPOINTS_HELLO_MS = 500 };

enum endpoint_state { ENDPOINT_UNKNOWN, ENDPOINT_READY, ENDPOINT_FOREIGN };

struct endpoint {
    enum endpoint_state state;
    uint64_t hello_due_ms; /* unknown: when to send the next hello */
    uint32_t silences;     /* how often it became unknown again */
};

struct endpoints {
    struct endpoint at[ENDPOINTS_MAX];
    uint32_t count, current;
};

/* The first slot, from `from` on, that needs a hello now; `count`: none. Call endpoints_hello_sent
 * when it was sent. */
uint32_t endpoints_hello_due(const struct endpoints *endpoints, uint32_t from, uint64_t now_ms);
void endpoints_hello_sent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms);

/* It replied to a hello; it belongs to another cluster. */
void endpoints_ready(struct endpoints *endpoints, uint32_t slot);
void endpoints_foreign(struct endpoints *endpoints, uint32_t slot);

/* It left a request without reply, or its connection is lost: it needs another hello. */
void endpoints_silent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms);

/* Chooses a ready endpoint; false: there is none. With `spread` they take turns, else the current
 * one is kept while it is ready. `avoid` (a slot, or `count`) is chosen only if it is alone. */
bool endpoints_choose(struct endpoints *endpoints, bool spread, uint32_t avoid, uint32_t *slot);

/* The next ready endpoint after this one, which may be itself; false: there is none. */
bool endpoints_next(const struct endpoints *endpoints, uint32_t slot, uint32_t *next);

#endif
