/* past_values.h - keeps a key's old value if the change that wrote it has left the log, while the
 * change that overwrote it is still in the log.
 *
 * These values make it possible to read the keys as of any change from first_id - 1 on, where
 * first_id is the oldest untrimmed change. Depending on the order of events, a value is stored in
 * one of two tables (key_tables.h):
 *
 * `replaced`: the value's segment was deleted first, and the key is overwritten later. The flush
 * then copies the old row. The table is keyed by the id of the overwriting change, so new rows are
 * appended, and a write to a random key dirties no additional page.
 *
 * `purged`: the key was overwritten first, and the value's segment is deleted later. The value is
 * copied just before the segment is deleted.
 *
 * A value that cannot be kept never delays a trim. A row without content (a mark) is stored in its
 * place, so only the reads that need this value fail. If the node cannot tell which keys are
 * affected, or cannot write marks, it raises `earliest_id` instead, which applies to all keys. */
#ifndef STORAGE_KEYS_PAST_VALUES_H
#define STORAGE_KEYS_PAST_VALUES_H

#include "storage/keys/collection.h"
#include "storage/state/state.h"

enum {
    /* The feature level from which marks are written. Earlier releases would mistake a mark for an
     * absent key. */
    PAST_VALUES_LEVEL_MARKS = 6,
    /* While disk space is low, this many bytes of values may still be kept per flush or segment. */
    PAST_VALUES_LOW_DISK_BYTES = 1 << 20,
    PAST_VALUES_LARGE_BYTES = 64 << 10, /* rows at least this large are discarded first */
};

/* The base: the position in the log up to which past values have been either copied to state.db or
 * given up as lost. */
struct past_base {
    uint64_t next_id, next_index; /* the first change id and log index after the base */
    uint64_t ts;                  /* the time of the change before next_id; 0 if unknown */
    uint8_t hash[HASH_SIZE];      /* the hash of the change before next_id */
    uint64_t earliest_id; /* a change up to this id may have replaced a value that is lost */
    /* The following fields are not stored. */
    uint64_t keep_below; /* a flush saves an overwritten row if its id is below this */
    uint64_t low_bytes;  /* disk space is low if fewer bytes are free; set by the caller */
    bool has_marks;      /* the feature level allows marks for lost values */
};

struct past_values {
    struct past_base base;
    uint64_t durable_index; /* base.next_index as of the last checkpoint */
    /* The progress of copying from the oldest segment. */
    bool is_pruned, has_lost;
    size_t kept_bytes; /* the bytes copied while disk space was low */
    size_t next_key_size;
    uint8_t next_key[CHANGE_KEY_MAX];
};

/* Reads the stored base. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err past_values_open(struct past_values *past, struct key_tables *tables);

/* Raises `earliest_id` if the log begins after the base, or if the feature level is too low to keep
 * past values. To be called after the segments are opened, and when changes are added. */
void past_values_update(struct past_values *past, struct segment_set *segments,
                        uint64_t feature_level);

/* Writes the base if it has changed, inside a transaction. Returns the errors of key_tables.h. */
MUST_USE enum err past_base_store(const struct past_base *base, struct key_tables *tables);

/* Like past_base_store, and also removes all values that were replaced before the base. Such values
 * are left over after the past values of a segment are given up. */
MUST_USE enum err past_base_prune(const struct past_base *base, struct key_tables *tables);

/* Returns true if `bytes` can be written to the disk of `tables` without leaving it low on
 * space. */
bool past_base_has_room(const struct past_base *base, const struct key_tables *tables,
                        uint64_t bytes);

/* Records that a value is not kept, inside a transaction. `add` is the statement that would have
 * stored `row`, and the value was replaced by change `next_id` or earlier. Returns the errors of
 * key_tables.h. */
MUST_USE enum err past_base_lose(const struct past_base *base, struct key_tables *tables,
                                 enum key_statement add, struct key_row row, uint64_t next_id);

/* ---- before the oldest segment is deleted ---------------------------------------------------- */

/* Returns true if the values of the oldest segment have been copied or given up. */
static inline bool past_values_has_passed(const struct past_values *past,
                                          const struct segment_handle *oldest)
{
    return past->base.next_index > oldest->last;
}

/* Copies some values of the oldest segment, in a transaction of its own. The current values of keys
 * must have been copied out of the segment first (log_values.h). After ERR_NOSPACE, ERR_CORRUPT or
 * ERR_NOT_FOUND (the segment has no key section) the caller must call past_values_give_up(). Also
 * returns ERR_IO. */
MUST_USE enum err past_values_copy(struct past_values *past, const struct collection *collection,
                                   struct state *state, struct segment_set *segments);

void past_values_give_up(struct past_values *past, struct segment_set *segments);

/* ---- reading --------------------------------------------------------------------------------- */

/* Finds the value of `key` that change `next_id` overwrote. `next_id` must be the key's oldest
 * change that is still in a segment. *row is empty if the key did not exist, and is borrowed until
 * `state` is used again. Returns ERR_TRUNCATED if the value was lost. Other errors are ERR_CORRUPT
 * and ERR_IO. */
MUST_USE enum err past_values_find(const struct past_values *past, struct state *state,
                                   struct span key, uint64_t next_id, struct span *row);

/* Sets *id to a change id from which the past values are complete: a read as of change *id or later
 * needs no lost value. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err past_values_earliest(const struct past_values *past, struct key_tables *tables,
                                       uint64_t *id);

#endif
