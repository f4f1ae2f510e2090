/* consumers.h - PURE: named consumers, which keep their place in the log in the cluster.
 *
 * The table is replicated state: log entries move the places. A consumer may also hold the log from
 * its place on, for some time after each message; how that affects retention is decided in
 * storage/apply/retention.h. The body of such an entry, and of the request for it, is a msgpack map
 * {name, position, history, hold_s, move}; a name alone removes the consumer. */
#ifndef PROTOCOL_TABLES_CONSUMERS_H
#define PROTOCOL_TABLES_CONSUMERS_H

#include "protocol/tables/named_table.h"

enum {
    CONSUMERS_MAX = 1024,
    CONSUMERS_ALIKE_MAX = 64, /* whose names are the same up to the first point */
    CONSUMER_NAME_MAX = 32,
    CONSUMER_HOLD_S_MAX = 30 * 86400,
    CONSUMERS_BODY_MAX = 256,
};

struct consumer {
    char name[CONSUMER_NAME_MAX]; /* padded with zeros */
    uint64_t position;            /* everything up to this change is done; 0: nothing */
    uint64_t acked;               /* log time of its last message */
    uint64_t hold_s;              /* so long after it, the log is kept from the place on */
};

/* Sorted by name; unused rows are zero. */
struct consumers {
    struct consumer at[CONSUMERS_MAX];
    uint64_t count;
};

enum { CONSUMERS_SAVED_MAX = CONSUMERS_MAX * sizeof(struct consumer) };

/* Applies the body of an entry. `owner` is the name of the client that sent it: it may only change
 * the consumer of this name and those below it (`billing.eu`), and hold nothing. Empty: an
 * operator, or a client without a key. On an error nothing changes. ERR_BAD_REQUEST, ERR_LIMIT: as
 * consumers_check(); ERR_LIMIT also: the table is full. ERR_DENIED: not for this owner. ERR_AHEAD:
 * no change has this id yet. ERR_TRUNCATED: the changes behind the position were removed.
 * ERR_HISTORY: the position is of another history of the log.
 * ERR_NOT_FOUND: there is no consumer of this name to remove. */
MUST_USE enum err consumers_change(struct consumers *table, struct span body, struct span owner,
                                   const struct named_table_log *log);

/* Checks a body without a table. On an error `detail` gets a constant sentence. */
MUST_USE enum err consumers_check(struct span body, const char **detail);

/* True if this owner may send a body that consumers_check() accepted. */
bool consumers_may_change(struct span body, struct span owner);

/* A constant sentence about an error that consumers_change reports but consumers_check does not;
 * NULL: there is none. */
const char *consumers_explain(enum err err);

/* The first change that a consumer holds at log time `ts`; 0: none does. One that has lost changes
 * below `first_id` holds nothing. */
uint64_t consumers_floor(const struct consumers *table, uint64_t ts, uint64_t first_id);

/* Encodes the table, for other processes and for disk, and back. ERR_BAD_MESSAGE: not such bytes.
 */
struct span consumers_save(const struct consumers *table); /* lends the rows */
MUST_USE enum err consumers_load(struct span saved, struct consumers *table);

/* Appends the table for clients: a msgpack array of maps {name, position, acked, hold_s}. With an
 * owner, only what it may change. */
void consumers_encode(const struct consumers *table, struct span owner, struct bytes *out);

/* Appends a body. A place without a history, CONSUMER_UNCHANGED and `move` false are left out. */
#define CONSUMER_UNCHANGED NAMED_TABLE_UNCHANGED
struct consumer_place {
    struct span name, history; /* 16 hex digits; empty: removes the consumer */
    uint64_t position, hold_s;
    bool move; /* also back */
};
void consumers_encode_body(const struct consumer_place *place, struct bytes *out);

#endif
