/* outcome_packs.h - the outcomes in state.db, up to OUTCOME_PACKS_ROWS of them in one row.
 *
 * Outcomes are written once in log order, read together at the start, and expire together. A row of
 * SQLite for each of them would take much more processor time. A pack is never changed, and has a
 * checksum (S6). */
#ifndef STORAGE_STATE_OUTCOME_PACKS_H
#define STORAGE_STATE_OUTCOME_PACKS_H

#include "storage/apply/apply.h"
#include "storage/file/store.h"

enum { OUTCOME_PACKS_ROWS = 256 };

struct outcome_packs {
    struct store *store; /* lent */
    sqlite3_stmt *read, *walk, *touch, *add, *oldest, *prune;
    struct bytes rows; /* of the pack that is being filled */
    uint64_t first, last, ts;
    uint32_t count;
};

typedef enum err outcome_packs_on_outcome(void *owner, const struct outcome *outcome);

MUST_USE enum err outcome_packs_open(struct outcome_packs *packs, struct store *store, bool writes);
void outcome_packs_close(struct outcome_packs *packs);

/* Inside a transaction: adds outcomes by rising log index, then writes the pack that is not
 * full. */
MUST_USE enum err outcome_packs_add(struct outcome_packs *packs, const struct outcome *outcome);
MUST_USE enum err outcome_packs_flush(struct outcome_packs *packs);

/* Forgets the pack that is not full: its transaction is rolled back. */
void outcome_packs_drop(struct outcome_packs *packs);

/* Deletes packs whose outcomes are all older than `floor` and below log index `keep_index`; some
 * thousand at most. */
MUST_USE enum err outcome_packs_prune(struct outcome_packs *packs, uint64_t floor,
                                      uint64_t keep_index);

/* Finds the outcome of the entry at `index`. ERR_NOT_FOUND: it has none.  ERR_CORRUPT. */
MUST_USE enum err outcome_packs_find(struct outcome_packs *packs, uint64_t index,
                                     struct outcome *out);

/* Calls `each` for all outcomes from log index `from` on, and ends with its first error.
 * ERR_CORRUPT. */
MUST_USE enum err outcome_packs_walk(struct outcome_packs *packs, uint64_t from,
                                     outcome_packs_on_outcome *each, void *owner);

/* Finds the log index of the oldest outcome. ERR_NOT_FOUND: there is none. */
MUST_USE enum err outcome_packs_first(struct outcome_packs *packs, uint64_t *index);

/* Reads the pages of the packs that begin at log index `from` or later, but before `end`. */
MUST_USE enum err outcome_packs_touch(struct outcome_packs *packs, uint64_t from, uint64_t end);

/* Converts a file of version 2, which had a row for each outcome. Called by schema.h. */
MUST_USE enum err outcome_packs_migrate(sqlite3 *db);

#endif
