/* prefetch.h - brings pages of state.db into the cache of the operating system.
 *
 * SQLite reads one page at a time. If state.db is not cached, as after a reboot, a task that needs
 * scattered pages would wait for the disk thousands of times in a row. To avoid this, several
 * threads read the task's rows in advance, so that the disk can serve many reads in parallel. */
#ifndef STORAGE_STATE_PREFETCH_H
#define STORAGE_STATE_PREFETCH_H

#include "common/string_table.h"
#include "storage/state/state.h"

/* The rows to read, in parts that are numbered from 0. */
struct prefetch_parts {
    uint32_t count;
    /* Called on several threads at once, each with its own `state`. */
    enum err (*read)(const void *owner, struct state *state, uint32_t number);
    const void *owner;
};

/* Reads a sample of the parts. Returns true if many of these reads blocked, which suggests that
 * state.db is not cached. */
bool prefetch_is_needed(struct state *state, const struct prefetch_parts *parts);

/* Reads all parts from the file of `state`, and returns when that is done. Errors are logged but
 * not returned, because the caller goes on to read the same pages. */
void prefetch_run(const struct state *state, const struct prefetch_parts *parts);

/* Returns the parts that a flush needs: the rows of the keys in `names`. */
struct prefetch_parts prefetch_parts_of_keys(const struct string_table *names);

/* Returns the parts needed at startup: the stored outcomes of requests from log index `*first` to
 * `last`. */
struct prefetch_parts prefetch_parts_of_outcomes(const uint64_t *first, uint64_t last);

#endif
