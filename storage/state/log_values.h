/* log_values.h - values for which state.db stores only a reference into the log (value_ref.h). This
 * module reads them, and copies them into state.db before their segment is deleted.
 *
 * The SQL table `value_refs` lists the key of each reference by log index, so that the values of a
 * segment are found without reading it. Overwriting a key leaves a stale row in the table, which
 * copying skips. The table is created with the first reference. */
#ifndef STORAGE_STATE_LOG_VALUES_H
#define STORAGE_STATE_LOG_VALUES_H

#include "storage/index/segment_set.h"
#include "storage/state/state_keys.h"

/* ---- reading --------------------------------------------------------------------------------- */

/* To open it, zero it and set `segments`. */
struct value_reader {
    struct segment_set *segments;
    struct bytes record, row;
};

void value_reader_close(struct value_reader *reader);

/* Turns a stored row into the row that clients get, which is valid until the next call. Returns
 * ERR_CORRUPT if the log entry is corrupt or missing, or ERR_IO. */
MUST_USE enum err value_reader_load(struct value_reader *reader, struct span *row);

/* ---- the table ------------------------------------------------------------------------------- */

/* Adds a reference, inside a transaction. *insert caches a statement: it must be NULL for the first
 * call of a transaction, and the caller finalizes it after the last call. */
MUST_USE enum err log_values_add(struct store *store, sqlite3_stmt **insert, uint64_t index,
                                 struct span key);

/* Finds the lowest log index that may still be referenced, or UINT64_MAX if there is none. */
MUST_USE enum err log_values_first(struct store *store, uint64_t *index);

/* Returns ERR_CORRUPT unless the reference in the row of `key` is listed in `value_refs`. A trim
 * would delete the value of an unlisted reference. *find must be NULL for the first call, and the
 * caller finalizes it after the last call. */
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

/* Copies some values of entries up to log index `last`, in a transaction of its own. It stops
 * before a corrupt entry. Returns ERR_NOSPACE with nothing changed, ERR_CORRUPT if state.db is
 * corrupt, or ERR_IO. */
MUST_USE enum err log_values_copy(struct state_keys *keys, struct segment_set *segments,
                                  uint64_t last, struct log_values_step *step);

/* ---- repairing ------------------------------------------------------------------------------- */

/* Verifies a batch of the values that keys still reference in the log entries *next..last, and
 * advances *next. It stops after the first corrupt value, and sets `key` to its key; otherwise
 * `key` is empty. Returns ERR_CORRUPT if state.db is corrupt, or ERR_IO. */
MUST_USE enum err log_values_find_corrupt(struct state_keys *keys, struct segment_set *segments,
                                          uint64_t *next, uint64_t last, struct bytes *key);

/* Replaces a reference by the complete row, `copy`, received from another server, in a transaction
 * of its own. Returns ERR_NOT_FOUND unless that row is the same change, or the errors of
 * log_values_copy(). */
MUST_USE enum err log_values_replace(struct state_keys *keys, struct span key, struct span copy);

#endif
