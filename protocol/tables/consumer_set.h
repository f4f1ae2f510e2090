/* consumer_set.h - PURE: the rows of named consumers from feature level 5 on.
 *
 * Unlike the tables of table.h, the set allocates memory for each row, and is stored and sent to
 * other threads one row at a time, as updates. How a log entry changes it is in consumer_reports.h.
 */
#ifndef PROTOCOL_TABLES_CONSUMER_SET_H
#define PROTOCOL_TABLES_CONSUMER_SET_H

#include "protocol/tables/consumers.h"

enum {
    CONSUMER_SET_MAX = 500000,
    CONSUMER_SET_SMALL_MAX = 10000, /* the limit below feature level 10 */
    CONSUMER_LONG_NAME_MAX = 128,
    CONSUMER_PREFIX_MAX = 1024,
    CONSUMER_FAILURE_MAX = 200,
    /* A watcher counts as silent if no node has heard from it for this long. */
    PRESENCE_SILENT_MS = 30000,
    CONSUMER_DETAIL_MAX = 200,
};

/* These values are stored on disk. */
enum consumer_kind {
    CONSUMER_REPORTED = 0,
    CONSUMER_STARTING = 1,      /* the watcher is running, but does not know its position yet */
    CONSUMER_REJECTED = 2,      /* a rejected watcher; see consumer_rejections.h */
    CONSUMER_REJECTED_MANY = 3, /* rejected watchers that have no row of their own */
};

/* The strings are borrowed. For a row read from a set, they are valid until that row changes. */
struct consumer_row {
    struct span name, prefix, failure; /* the failure is empty if there is none */
    bool has_prefix;                   /* the consumer is a watcher */
    uint64_t position, acked, hold_s;  /* as in struct consumer */
    /* The change id of the version that the consumer could not use. */
    uint64_t failed_at;
    /* The histories in which `position` and `failed_at` were reported. */
    uint64_t history, failure_history;
    /* From feature level 7 on, and only for watchers: */
    enum consumer_kind kind;
    uint64_t live;           /* after a failure, the change id of the version in use, or 0 */
    uint64_t expire_s;       /* the expiry period (consumer_expiry.h); 0: never expires */
    uint64_t reprieved;      /* if later than `acked`, expire_s counts from this log time */
    uint64_t report_history; /* the history in which the last report was stored */
    uint64_t until_s;        /* when the sender's certificate expires, or 0 */
    uint8_t writer[16];      /* the writer in the log entry of the last report */
    /* From feature level 9 on: the status of a watcher, which the nodes do not interpret. */
    uint64_t flags;
    struct span detail;
};

static inline bool consumer_set_is_rejection(const struct consumer_row *row)
{
    return row->kind == CONSUMER_REJECTED || row->kind == CONSUMER_REJECTED_MANY;
}

/* Returns the log time at which the row's expiry period ends, or UINT64_MAX if it has none.
 * consumer_expiry.h may keep the row beyond that time. */
static inline uint64_t consumer_set_expires_at(const struct consumer_row *row)
{
    return row->expire_s == 0
               ? UINT64_MAX
               : max_u64(row->acked, row->reprieved) + row->expire_s * TABLE_NS_PER_S;
}

struct consumer_order {
    struct consumer_pack **at; /* sorted by name */
    uint32_t count, capacity;
};

/* A block holds between one and a few hundred adjacent rows. Its summary fields let a search skip
 * the block. They are conservative and may differ between nodes, so no result may depend on
 * them. */
struct consumer_block {
    struct consumer_order rows;
    uint64_t sweep_at;   /* no row expires before this log time, apart from overdue rows */
    uint64_t held_until; /* from this log time on, no row protects the log from trimming */
    uint32_t first;      /* the slot of its first row */
    bool has_overdue;    /* a sweep has kept a row whose time was up */
    bool has_older_rows;
};

/* The rows are sorted by name, and a slot is a position in that order. A zeroed set is empty. */
struct consumer_set {
    struct consumer_block *blocks;
    uint32_t block_count, count;
    struct consumer_order rejections; /* borrowed from the blocks */
    uint64_t swept_history;           /* the history at the time of the last sweep */
    uint64_t checksum;        /* covers all rows, and is independent of the order of insertion */
    void (*show_alive)(void); /* may be NULL; called for each block that consumer_expiry.h visits */
};

void consumer_set_close(struct consumer_set *set);

/* Returns the row in a slot below set->count. */
struct consumer_row consumer_set_at(const struct consumer_set *set, uint32_t slot);

/* Returns the slot of the first row whose name does not sort before `name`, or set->count. */
uint32_t consumer_set_seek(const struct consumer_set *set, struct span name);

/* Returns the slot after the last row whose name begins with `stem` or sorts before it. */
uint32_t consumer_set_seek_end(const struct consumer_set *set, struct span stem);

/* These functions return the first slot at or after `slot` whose row satisfies
 * consumer_set_is_older_row(), or has an active hold at log time `ts`, respectively. They return
 * set->count if there is no such slot. */
uint32_t consumer_set_next_older_row(const struct consumer_set *set, uint32_t slot);
uint32_t consumer_set_next_hold(const struct consumer_set *set, uint32_t slot, uint64_t ts);

/* Counts the consumers that `owner` owns, without rejections. */
uint32_t consumer_set_count_owned(const struct consumer_set *set, struct span owner);

/* Returns false, and zeroes `row`, if no row has this name. */
bool consumer_set_find(const struct consumer_set *set, struct span name, struct consumer_row *row);
bool consumer_set_has(const struct consumer_set *set, struct span name);

/* Copies a row into the set, in place of the one with its name. */
void consumer_set_store(struct consumer_set *set, const struct consumer_row *row);

/* Returns ERR_NOT_FOUND if no row has this name. */
MUST_USE enum err consumer_set_remove(struct consumer_set *set, struct span name);

/* Stores the rows of a table of an earlier feature level. */
void consumer_set_import(struct consumer_set *set, const struct consumers *table);

/* Returns true if a client of an earlier release could have stored this row: it has a short name
 * and no prefix. */
bool consumer_set_is_older_row(const struct consumer_row *row);

/* Copies the rows that satisfy consumer_set_is_older_row() into an empty table. Returns false if
 * they do not fit. */
bool consumer_set_export(const struct consumer_set *set, struct consumers *table);

/* Returns the first change that a consumer protects from trimming at log time `ts`, or 0. */
uint64_t consumer_set_first_needed(const struct consumer_set *set, uint64_t ts, uint64_t first_id);

/* ---- updates --------------------------------------------------------------------------------- */

/* The new state of one row. `saved` is the row as encoded in state.db; if it is empty, the row is
 * removed. */
struct consumer_update {
    struct span name, saved;
};

/* Appends the update that brings the row with this name to its state in `set`. */
void consumer_set_encode_update(const struct consumer_set *set, struct span name,
                                struct bytes *updates);

/* Removes the row in this slot, and appends its update. */
void consumer_set_drop(struct consumer_set *set, uint32_t slot, struct bytes *updates);

/* Takes the next update from `*rest`, and borrows its bytes. Returns false at the end. */
bool consumer_set_next_update(struct span *rest, struct consumer_update *update);

/* Returns what the row of this update adds to the checksum of a set. */
uint32_t consumer_set_checksum_of_update(const struct consumer_update *update);

/* Returns ERR_BAD_MESSAGE if the update is malformed. */
MUST_USE enum err consumer_set_apply_update(struct consumer_set *set,
                                            const struct consumer_update *update);

#endif
