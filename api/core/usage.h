/* usage.h - PURE: tracks each client's use of the resources listed in client_limits.def. A client
 * is identified by its public key.
 *
 * A limit bounds either an amount that is held for a while, such as pending reads, or a rate. A
 * client's entry is kept while the client has a connection, holds a resource, or has a rate
 * allowance that has not fully refilled. A client therefore cannot reset its usage by reconnecting.
 * limits.c enforces the limits on requests. */
#ifndef API_CORE_USAGE_H
#define API_CORE_USAGE_H

#include "api/core/awaited_puts.h"
#include "api/core/query_lane.h"
#include "common/hash_table.h"
#include "common/keys.h"
#include "protocol/log/certificate.h"
#include "protocol/zmtp/conn_group.h"

enum {
    /* The largest burst that a client may use is its rate limit multiplied by this duration. */
    USAGE_BURST_MS = 10000,
    USAGE_WAIT_MIN_MS = 50,
    USAGE_WAIT_MAX_MS = 5000,
};

struct usage_rate {
    uint64_t paid_ns;   /* when the allowance will be fully refilled */
    uint64_t closed_ms; /* nothing is admitted before this time */
};

struct usage {
    struct conn_group connections;
    uint8_t key[KEY_SIZE];
    char name[CERTIFICATE_NAME_MAX + 1]; /* the client's name, for messages */
    bool is_exempt;                      /* set for operators and servers, which have no limits */
    struct client_limits limits;         /* the effective limits, with defaults filled in */
    uint64_t held[CLIENT_LIMIT_COUNT];
    struct usage_rate rates[CLIENT_LIMIT_COUNT];
    struct query_lane queries;
    struct cpu_stalls rejected_puts;
    bool is_waiting; /* this entry is in the list of clients with waiting queries */
    struct usage *next_waiting;
    uint64_t quiet_until_ms; /* no warning about this client is logged before this time */
    struct awaited_puts awaited;
    struct hash_link link;
};

/* An amount that counts against a limit until usage_release. A zeroed struct holds nothing. */
struct usage_hold {
    uint64_t *held, amount;
};

/* How much of a resource all clients together use, and how much of it the node has. */
struct usage_pool {
    uint64_t used, capacity;
};

enum usage_verdict { USAGE_ALLOWED, USAGE_AT_LIMIT, USAGE_ONLY_RESERVE_LEFT };

/* Frees all entries. A zeroed table is empty. Every usage_hold must have been released, and all
 * connections closed. */
void usage_table_close(struct hash_table *table);

/* Returns the entry of a key, and creates it if necessary. Call usage_set_limits on a new entry.
 * The pointer is valid until usage_table_remove_idle finds the entry idle. */
struct usage *usage_table_get(struct hash_table *table, const uint8_t key[KEY_SIZE]);
void usage_table_remove_idle(struct hash_table *table, uint64_t now_ms);

/* These functions return the struct usage in which their argument is embedded. */
struct usage *usage_of_connections(struct conn_group *connections);
struct usage *usage_of_queries(struct query_lane *queries);

/* Sets the client's effective limits. Each limit comes from the first source that sets it: the
 * client's `own` limits, the `node` defaults, or client_limits.def. If `own` is NULL, the client is
 * exempt from all limits. If a rate limit changes, its burst allowance is refilled. */
void usage_set_limits(struct usage *usage, const struct client_limits *own,
                      const struct client_limits *node);

/* Decides whether a client may acquire more of a resource. The size of the request is ignored, so
 * that no request is too large to be admitted, and small requests do not overtake large ones. The
 * last quarter of a pool is reserved for clients that hold less than 1/64 of the pool's
 * capacity. */
enum usage_verdict usage_check(const struct usage *usage, enum client_limit limit,
                               struct usage_pool pool);

/* Adds `amount` to the client's usage until usage_release, even if that exceeds the limit. Does
 * nothing if `usage` is NULL. */
struct usage_hold usage_hold(struct usage *usage, enum client_limit limit, uint64_t amount);
void usage_release(struct usage_hold *hold);

/* Returns 0 if the client is within the given rate limit, and otherwise the time after which it
 * should retry. After a rejection, the client's further requests are rejected for at least
 * USAGE_WAIT_MIN_MS, so that the requests in flight do not overtake the rejected one. */
uint64_t usage_wait_ms(struct usage *usage, enum client_limit limit, uint64_t now_ms);

/* Counts an amount against a rate, even if it exceeds the limit. */
void usage_spend(struct usage *usage, enum client_limit limit, uint32_t amount, uint64_t now_ms);

#endif
