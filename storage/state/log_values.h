/* log_values.h - values for which state.db stores only a reference into the log (value_ref.h). This
 * module reads them, and copies them into state.db before their segment is deleted.
 *
 * The SQL table `value_refs` lists the key of each reference by log index, so that the values of a
 * segment are found without reading the segment. Overwriting a key leaves a stale row in the table;
 * such rows are skipped when values are copied. The table is created with the first reference. */
#ifndef STORAGE_STATE_LOG_VALUES_H
#define STORAGE_STATE_LOG_VALUES_H

#include "storage/index/segment_set.h"
#include "storage/state/state_keys.h"

/* ---- reading --------------------------------------------------------------------------------- */

/* To initialize a reader, zero it and set `segments`. */
struct value_reader {
    struct segment_set *segments;
    struct bytes record, row, outline;
};

void value_reader_close(struct value_reader *reader);

/* If *row contains a reference, reads the value from the log and replaces *row with the complete
 * row. The new row is valid until the next call. Returns ERR_CORRUPT if the log entry is corrupt or
 * missing, or ERR_IO. */
MUST_USE enum err value_reader_load(struct value_reader *reader, struct span *row);

/* Like value_reader_load, but replaces a value above `size_max` with its size. Unless `hashed` is
 * NULL, it then adds the value's digest, and sets *hashed to that size. */
MUST_USE enum err value_reader_outline(struct value_reader *reader, size_t size_max, size_t *hashed,
                                       struct span *row);

/* ---- the table ------------------------------------------------------------------------------- */

/* Adds a reference, inside a transaction. *insert caches a statement: it must be NULL for the first
 * call of a transaction, and the caller finalizes it after the last call. */
MUST_USE enum err log_values_add(struct store *store, sqlite3_stmt **insert, uint64_t index,
                                 struct span key);

/* Finds the lowest log index that may still be referenced, or UINT64_MAX if there is none. */
MUST_USE enum err log_values_first(struct store *store, uint64_t *index);

/* Returns ERR_CORRUPT unless the reference in the row of `key` is listed in `value_refs`. The value
 * of an unlisted reference would not be copied, and so would be lost when the log is trimmed. *find
 * must be NULL for the first call, and the caller finalizes it after the last call. */
MUST_USE enum err log_values_check_listed(struct store *store, sqlite3_stmt **find, uint64_t index,
                                          struct span key);

/* Checks a batch of rows below log index *below, and lowers *below past them. Pass 0 to start at
 * the end of the table. Returns ERR_BUSY if there are more rows, or ERR_CORRUPT. */
MUST_USE enum err log_values_check_rows(struct store *store, uint64_t *below);

/* ---- copying --------------------------------------------------------------------------------- */

struct log_values_step {
    bool done;                    /* no reference up to the given index is left */
    uint64_t unreadable;          /* the log index of a corrupt entry whose value is needed, or 0 */
    char key[CHANGE_KEY_MAX + 1]; /* the key of the unreadable value */
    uint64_t copied;              /* the number of bytes copied */
};

/* Copies one batch of values from the log entries up to index `last` into state.db, in a
 * transaction of its own. Copying stops at a corrupt entry. Returns ERR_NOSPACE with nothing
 * changed, ERR_CORRUPT if state.db is corrupt, or ERR_IO. */
MUST_USE enum err log_values_copy(struct state_keys *keys, struct segment_set *segments,
                                  uint64_t last, struct log_values_step *step);

/* ---- repairing ------------------------------------------------------------------------------- */

/* Verifies a batch of the values that keys still reference in the log entries *next..last, and
 * advances *next. Stops after the first corrupt value, and stores that value's key in `key`. If no
 * value is corrupt, `key` is empty. Returns ERR_CORRUPT if state.db is corrupt, or ERR_IO. */
MUST_USE enum err log_values_find_corrupt(struct state_keys *keys, struct segment_set *segments,
                                          uint64_t *next, uint64_t last, struct bytes *key);

/* Replaces the reference in the row of `key` with `copy`, the complete row received from another
 * server. Runs in a transaction of its own. Returns ERR_NOT_FOUND unless the stored row has a
 * reference and describes the same change as `copy`. Can also return the errors of
 * log_values_copy(). */
MUST_USE enum err log_values_replace(struct state_keys *keys, struct span key, struct span copy);

#endif
