/* segment_repair.h - rebuilds a damaged sealed segment: from its own rows where they are intact,
 * from entries of other servers where they are not.
 *
 * Each entry must follow the one before by its hash, and the next segment must follow the last
 * entry, so it does not matter who sent them. A rename puts the new file in the place of the old
 * one, which stays beside it for salvage. Who is asked for entries is decided in
 * consensus/log_repair.h. */
#ifndef STORAGE_MAINTENANCE_SEGMENT_REPAIR_H
#define STORAGE_MAINTENANCE_SEGMENT_REPAIR_H

#include "storage/file/file_digest.h"
#include "storage/index/segment_set.h"

enum {
    SEGMENT_REPAIR_RETRY_MS = 5000,    /* after a repair was given up */
    SEGMENT_REPAIR_TIMEOUT_MS = 10000, /* without entries, while another segment waits */
};

struct segment_repair {
    struct segment_set *segments; /* while an index job finishes the repair */
    char *path;                   /* of the damaged segment; NULL: none is under repair */
    struct segment *copy;         /* the new file while it is filled */
    char *copy_path;
    uint64_t first, last, next; /* log indexes; `next` is the next entry to add */
    uint8_t hash[HASH_SIZE];    /* log hash at next - 1 */
    bool needs_entries;         /* the own row at `next` cannot be read */
    struct file_digest digest;  /* of the new file */
    struct index_summary summary;
    uint64_t not_before_ms;
    uint64_t active_ms;          /* time of the last step */
    uint64_t spare_bytes;        /* must stay free on the disk beside the new file */
    uint64_t skipped;            /* first log index of the segment that was given up last */
    uint64_t repaired, received; /* counters: segments; entries of other servers */
};

void segment_repair_open(struct segment_repair *repair, uint64_t spare_bytes);
void segment_repair_close(struct segment_repair *repair);

/* True: segment_repair_step has something to do now. */
bool segment_repair_due(const struct segment_repair *repair, const struct segment_set *segments,
                        uint64_t now_ms);

/* Does one step. What cannot be repaired now, for instance on a full disk, is tried again later.
 * ERR_IO: the disk refused. */
MUST_USE enum err segment_repair_step(struct segment_repair *repair, struct segment_set *segments,
                                      uint64_t now_ms);

/* Returns the entries that another server has to send, from..to; false: none. */
bool segment_repair_missing(const struct segment_repair *repair, uint64_t *from, uint64_t *to);

/* Adds entries of another server. Those that do not follow are ignored. ERR_IO. */
MUST_USE enum err segment_repair_add(struct segment_repair *repair, struct span records,
                                     uint64_t now_ms);

/* Removes the corrupt file that a repair of this segment has kept, if any. It must not outlive the
 * segment and its index, or salvage could not tell which of its entries took effect. Returns
 * ERR_IO. */
MUST_USE enum err segment_repair_remove_old_file(const char *path);

/* Removes the unfinished copy that an earlier process may have left below `home`. Returns ERR_IO.
 */
MUST_USE enum err segment_repair_remove_stale_copy(const struct segment_repair *repair,
                                                   const char *home);

#endif
