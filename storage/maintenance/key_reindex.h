/* key_reindex.h - adds the key section (index/key_section.h) to .index files that an earlier
 * version has written, or whose section was corrupt. Until the section exists, a query by key has
 * to scan the changes of such a segment. */
#ifndef STORAGE_MAINTENANCE_KEY_REINDEX_H
#define STORAGE_MAINTENANCE_KEY_REINDEX_H

#include "storage/index/segment_set.h"

/* A zeroed struct is ready for use. */
struct key_reindex {
    uint64_t first_index; /* the first log index of the segment being read, or 0 if idle */
    uint64_t next_id;
    struct segment_keys keys;
    uint32_t key_count; /* the number of keys in the file being written */
    uint64_t not_before_ms;
};

void key_reindex_close(struct key_reindex *reindex);

bool key_reindex_due(const struct key_reindex *reindex, const struct segment_set *segments,
                     uint64_t now_ms);

/* Collects the keys of the next batch of a segment's changes. Once all keys are collected, starts
 * the job that rewrites the .index file. Corruption or a full disk causes a later retry. Returns
 * ERR_IO on a disk error. */
MUST_USE enum err key_reindex_step(struct key_reindex *reindex, struct segment_set *segments,
                                   uint64_t now_ms);

#endif
