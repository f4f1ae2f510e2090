/* trimmed_tags.h - for each tag, the newest change with that tag that was trimmed from the log.
 *
 * A reader whose position was trimmed has missed nothing if none of the trimmed changes after that
 * position matches its filter. The indexes needed to check this are deleted with their segments, so
 * each tag's newest trimmed change is recorded in a table in state.db after each trim.
 *
 * The table is not replicated state. It is complete only for one range of change ids. A trim can go
 * unrecorded because the disk is full or an earlier version is running; the range then starts over
 * after that trim. Outside of that range the table cannot prove that a reader has missed nothing.
 * The SQL tables are created by the first trim; earlier versions ignore them. */
#ifndef STORAGE_KEYS_TRIMMED_TAGS_H
#define STORAGE_KEYS_TRIMMED_TAGS_H

#include "protocol/log/filter.h"
#include "storage/file/store.h"
#include "storage/index/segment_set.h"

enum { TRIMMED_TAGS_STEP = 1024 }; /* the maximum number of tags that one step processes */

struct trimmed_tags {
    uint64_t from, to; /* the table is complete for the ids in [from, to) */
    /* The ids in [to, walk_to) are currently being recorded, and all lie in one segment. `walk_to`
     * is 0 if no recording is in progress. */
    uint64_t walk_to;
    uint64_t next_tag; /* the number of the next tag to record in the segment */
};

/* Reads the stored range. A missing or corrupt range is treated as empty. Returns ERR_CORRUPT if
 * state.db itself is corrupt, or ERR_IO. */
MUST_USE enum err trimmed_tags_open(struct trimmed_tags *trimmed, struct store *store);

/* Returns true if there are trimmed changes to record, or if the range includes changes that are
 * not trimmed. Until this function returns false, no segment may be sealed or deleted. */
bool trimmed_tags_due(const struct trimmed_tags *trimmed, const struct segment_set *segments);

/* Records one batch of tags, in a transaction of its own. If the disk is full or an index is
 * corrupt, calls trimmed_tags_skip() instead of recording the remaining tags. Returns ERR_CORRUPT
 * if state.db is corrupt, or ERR_IO. */
MUST_USE enum err trimmed_tags_step(struct trimmed_tags *trimmed, struct store *store,
                                    struct segment_set *segments);

/* Skips recording all changes trimmed so far, and starts an empty range after them. Writes
 * nothing. */
void trimmed_tags_skip(struct trimmed_tags *trimmed, const struct segment_set *segments);

/* Sets *clear_to so that no change after `since` and up to *clear_to matches the filter. *clear_to
 * is `since` if nothing can be proved. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err trimmed_tags_prove(const struct trimmed_tags *trimmed, struct store *store,
                                     const struct filter *filter, uint64_t since,
                                     uint64_t *clear_to);

#endif
