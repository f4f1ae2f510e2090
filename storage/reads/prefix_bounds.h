/* prefix_bounds.h - finds the newest change to any key under a prefix, among the changes up to a
 * given id, and the next change for a follower of tags.
 *
 * A watcher is up to date with change N if its prefix has not changed between its position and N.
 * Many watchers share a prefix, and a rollout polls repeatedly, so the results are cached. The
 * cache is cleared when the log starts a new history, as after a restore. The search reads the
 * index of the log backwards. If it reaches the start of the log, it continues by scanning the
 * newest change of each key. For a prefix with few keys, scanning the keys is usually enough. */
#ifndef STORAGE_READS_PREFIX_BOUNDS_H
#define STORAGE_READS_PREFIX_BOUNDS_H

#include "protocol/tables/consumer_set.h"
#include "storage/reads/read_service.h"

/* To initialize the struct, zero it and set `service`. */
struct prefix_bounds {
    struct read_service *service; /* borrowed */
    uint64_t history;
    struct string_table searches; /* maps the name (cache key) of a search to its number */
    struct prefix_search *at;     /* indexed by the number of the search */
    uint32_t capacity;
};

void prefix_bounds_close(struct prefix_bounds *bounds);

/* Sets *bound so that no change under the prefix has an id in (*bound, id]. Change `id` must
 * already be applied. The search stops early once *bound is at most `goal`. If the search ends
 * above `goal`, *bound is the id of the newest change under the prefix up to `id`, or only an upper
 * bound for that id if the log has been trimmed.
 *
 * If the service's query timer expires first, *is_complete is false, and the next call continues
 * the search. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err prefix_bounds_find(struct prefix_bounds *bounds, struct span prefix, uint64_t id,
                                     uint64_t goal, uint64_t *bound, bool *is_complete);

struct prefix_newest {
    /* The id of the newest change, or 0 if the prefix has neither a live key nor a retained
     * deletion. */
    uint64_t id;
    uint64_t searched_id; /* the last id that the search covered; always the end of a put */
    bool is_complete;     /* false if the search timed out; the next call resumes it */
};

/* Finds the newest change under a prefix, ignoring keys that begin with a string in `except`. The
 * search covers the changes up to out->searched_id, which is at least `min_id`. Change `min_id`
 * must already be applied. Deletions past their retention (deleted_keys.h) are ignored. out->id can
 * be too high only if one of the keys has changed again after out->searched_id. Returns ERR_CORRUPT
 * or ERR_IO. */
MUST_USE enum err prefix_bounds_newest(struct prefix_bounds *bounds, struct span prefix,
                                       const struct texts *except, uint64_t min_id,
                                       struct prefix_newest *out);

/* Does query_skip() for the follower `row`, whose position and tags are in `read`, and continues
 * where the previous call for that follower has ended. Sets *id only on success. */
MUST_USE enum err prefix_bounds_skip(struct prefix_bounds *bounds, const struct consumer_row *row,
                                     const struct message_read *read, uint64_t *id);

#endif
