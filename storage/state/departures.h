/* departures.h - finds the changes that have taken tags from their keys (lost_tags.h).
 *
 * The log does not say which those are, so they are kept in a table of state.db, which the first
 * one creates. A change has a row with its lost tags under the empty term, and an empty row under
 * each tag or path that its key has left. Each new row removes up to two trimmed rows of its term,
 * but never the newest of those, which shows that an older position has missed something. That one
 * is removed with the tags that are forgotten (tag_sweep.h). */
#ifndef STORAGE_STATE_DEPARTURES_H
#define STORAGE_STATE_DEPARTURES_H

#include "protocol/log/change.h"
#include "storage/state/state.h"

#define DEPARTURES_NONE UINT64_MAX

/* The rows that wait for a flush, in the order of their ids. Zeroed, it is empty. */
struct departures {
    struct bytes rows, texts;
};

void departures_close(struct departures *waiting);

/* Adds a change with these tags and these lost ones. Returns the number of new rows. */
uint32_t departures_add(struct departures *waiting, uint64_t id, const struct texts *tags,
                        struct span lost);

/* Writes the rows, inside a transaction. */
MUST_USE enum err departures_write(const struct departures *waiting, struct store *store,
                                   uint64_t first_id);

/* Returns the term whose rows include the departures from `term`: the empty one for a deep path. */
struct span departures_term(struct span term);

/* Both find the first row of a term after `since`, unless *id is set already. They leave *id at
 * DEPARTURES_NONE if there is none. `lost` may be NULL. */
MUST_USE enum err departures_read(struct state *state, struct span term, uint64_t since,
                                  uint64_t *id, struct bytes *lost);
void departures_find(const struct departures *waiting, struct span term, uint64_t since,
                     uint64_t *id, struct bytes *lost);

/* A place in a pass over the table. Zeroed, it is at the beginning. */
struct departures_walk {
    struct bytes term;
    uint64_t id;
};

void departures_walk_close(struct departures_walk *walk);

/* Verifies the next rows, and in a transaction removes those with an id up to `forgotten_id`.
 * Returns ERR_BUSY if there are more rows; otherwise, the next call begins again. Other errors are
 * ERR_CORRUPT, ERR_IO and ERR_NOSPACE. */
MUST_USE enum err departures_walk_step(struct departures_walk *walk, struct state *state,
                                       uint64_t forgotten_id);

#endif
