/* holders.h - PURE: consumers that have registered the first change they still need, so that
 * retention keeps it.
 *
 * The table is replicated state, so all nodes cut the log at the same change: log entries set and
 * remove holders. A hold expires at a log time unless it is renewed, because a consumer that died
 * must not fill the disk. How holds affect retention is decided in storage/apply/retention.h.
 * The body of such an entry, and of the request for it, is a msgpack map {name, from, for_s}; a
 * name alone removes the holder. */
#ifndef PROTOCOL_TABLES_HOLDERS_H
#define PROTOCOL_TABLES_HOLDERS_H

#include "protocol/tables/table.h"

enum {
    HOLDERS_MAX = 32, /* few, because the state is copied with every commit */
    HOLDER_NAME_MAX = 32,
    HOLDER_S_MAX = 30 * 86400,
    HOLDERS_BODY_MAX = 256,
    HOLDERS_SAVED_MAX = HOLDERS_MAX * (HOLDER_NAME_MAX + 16),
};

struct holder {
    char name[HOLDER_NAME_MAX]; /* padded with zeros */
    uint64_t from;              /* the first change it needs */
    uint64_t until;             /* log time at which the hold expires */
};

/* Sorted by name; unused rows are zero. */
struct holders {
    struct holder at[HOLDERS_MAX];
    uint64_t count;
};

extern const struct table_def holders_table;

/* The first change that a holder needs at log time `ts`; 0: none does. */
uint64_t holders_floor(const struct holders *holders, uint64_t ts);

/* Changes below `first_id` were removed: drops the holders that needed them. */
void holders_cut(struct holders *holders, uint64_t first_id);

/* Appends a body. */
void holders_encode_body(struct span name, uint64_t from, uint64_t for_s, struct bytes *out);

#endif
