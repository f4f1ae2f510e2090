/* endpoints.h - which node gets the next request.
 *
 * An endpoint is ready once it has replied to a hello, and until it leaves a request without reply.
 * Endpoints of another cluster are never used: a txid has no meaning there. Pure. */
#ifndef CLIENT_C_NODES_ENDPOINTS_H
#define CLIENT_C_NODES_ENDPOINTS_H

#include <stdbool.h>
#include <stdint.h>

enum { ENDPOINTS_MAX = 64, ENDPOINTS_HELLO_MS = 500 };

enum endpoint_state { ENDPOINT_UNKNOWN, ENDPOINT_READY, ENDPOINT_FOREIGN };

/* After a node is lost, the others are asked for the members. The pause between two such hellos
 * doubles from the minimum to the maximum, and further while all endpoints are ready. */
enum {
    ENDPOINTS_REFRESH_MIN_MS = 250,
    ENDPOINTS_REFRESH_FIRST_MS = 5000, /* after the handle has connected */
    ENDPOINTS_REFRESH_MAX_MS = 10000,
    ENDPOINTS_REFRESH_BLIND_MS = 20000, /* without connections that show when a member moves */
    ENDPOINTS_REFRESH_CALM_MS = 160000,
};

/* A watcher does not move to a node whose round trip is this much longer. */
enum { ENDPOINTS_FURTHER_MS = 20 };

enum endpoint_source { ENDPOINT_FROM_PROGRAM = 1, ENDPOINT_FROM_DNS = 2, ENDPOINT_FROM_HELLO = 4 };

struct endpoint {
    enum endpoint_state state;
    uint64_t hello_due_ms; /* unknown: when to send the next hello */
    uint32_t sources;      /* that list it at present, as bits; 0: none does */
    uint32_t rank;         /* from DNS: its position in the order of preference */
    uint32_t priority;     /* from DNS */
    uint64_t hash;         /* of the endpoint and a random seed of the handle */
    bool is_closed;        /* on purpose; see home.h */
};

struct endpoints {
    struct endpoint at[ENDPOINTS_MAX];
    uint32_t count, current;
    uint32_t refreshed; /* the slot that was last asked for the members */
    uint64_t refresh_due_ms, refresh_pause_ms;
};

/* The first slot, from `from` on, that needs a hello now; `count`: none. Call endpoints_hello_sent
 * when it was sent. */
uint32_t endpoints_hello_due(const struct endpoints *endpoints, uint32_t from, uint64_t now_ms);
void endpoints_hello_sent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms);

/* Returns true if it is time to ask a ready endpoint for the members, and which one. */
bool endpoints_refresh_due(struct endpoints *endpoints, uint64_t now_ms, uint32_t *slot);

/* Returns true if DNS prefers this endpoint to the current one. */
bool endpoints_is_preferred(const struct endpoints *endpoints, uint32_t slot);

/* It replied to a hello, and becomes the current one if it is preferred; it belongs to another
 * cluster. */
void endpoints_ready(struct endpoints *endpoints, uint32_t slot);
void endpoints_foreign(struct endpoints *endpoints, uint32_t slot);

/* It left a request without reply, or its connection is lost: it needs another hello. */
void endpoints_silent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms);

/* Its connection is lost. The next one may reach another node, also after a foreign one. */
void endpoints_disconnected(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms);

/* Finds the first endpoint of a set, which has a bit for each slot. Returns false if it is empty.
 * The targets of SRV records are in the order of DNS, and the others in that of their hashes. If
 * there are such targets, members that only a hello has named come last. */
bool endpoints_first(const struct endpoints *endpoints, uint64_t set, uint32_t *slot);

/* Returns true if a watcher should leave the current endpoint for this one, whose round trip is
 * longer by `further_ms`. The priority decides first, then the distance, and then, only with
 * `is_returning`, the order. */
bool endpoints_is_better(const struct endpoints *endpoints, uint32_t slot, int64_t further_ms,
                         bool is_returning);

/* Chooses a ready endpoint; false: there is none. With `spread` they take turns, else the current
 * one is kept while it is ready. `avoid` (a slot, or `count`) is chosen only if it is alone. */
bool endpoints_choose(struct endpoints *endpoints, bool spread, uint32_t avoid, uint32_t *slot);

/* The next ready endpoint after this one, which may be itself; false: there is none. */
bool endpoints_next(const struct endpoints *endpoints, uint32_t slot, uint32_t *next);

#endif
