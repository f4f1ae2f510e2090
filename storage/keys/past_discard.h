/* past_discard.h - measures the overwritten values that are kept for reads of past states
 * (past_values.h), or discards them to free space.
 *
 * A pass goes through the tables `purged` and `replaced` in short steps. */
#ifndef STORAGE_KEYS_PAST_DISCARD_H
#define STORAGE_KEYS_PAST_DISCARD_H

#include "storage/keys/past_values.h"

/* To begin a pass, zero this struct and set the first two fields. */
struct past_discard {
    /* The pass ends once it has discarded this many bytes. If 0, the pass only measures the values
     * and discards nothing. */
    uint64_t wanted_bytes;
    bool only_large;
    uint64_t bytes; /* the bytes measured or discarded so far */
    bool has_large; /* the pass has seen a value of at least PAST_VALUES_LARGE_BYTES */
    bool done;
    uint32_t table;
    uint64_t rowid;
};

/* Does one step, in a transaction of its own. `last_id` is the newest applied change. Returns
 * ERR_NOSPACE, ERR_CORRUPT or ERR_IO, after which the pass cannot continue. */
MUST_USE enum err past_discard_step(struct past_discard *pass, const struct past_base *base,
                                    struct key_tables *tables, uint64_t last_id);

#endif
