/* recovered.h - the results of recovery at startup.
 *
 * `struct recovered` describes the log and the state to all threads, and does not change
 * afterwards. `struct recovery` holds the files that recovery opened, which the journal then takes
 * over. The recovery procedure is in recovery.h. */
#ifndef STORAGE_LOG_RECOVERED_H
#define STORAGE_LOG_RECOVERED_H

#include "storage/file/high_water.h"
#include "storage/log/ballot.h"
#include "storage/log/segment_dir.h"

/* One segment file. */
struct recovered_segment {
    char *path;
    uint32_t number;
    uint64_t first, last; /* log indexes; both 0 if empty, which only the newest segment can be */
    bool sealed;          /* no longer in WAL mode; open only with segment_open_sealed() */
    bool indexed;         /* the segment has an .index file */
    bool damaged;         /* sealed but unreadable; described only by its .index file */
};

struct recovered {
    /* The directory that contains the log and the state (generation.h), or NULL if they are in the
     * data directory itself. */
    const char *home;
    uint64_t generation;
    struct recovered_segment *segments; /* oldest first, without a gap */
    uint32_t segment_count;
    uint64_t incarnation;
    uint64_t first_index, last_index; /* the bounds of the log; 1 and 0 if it is empty */
    /* The last entry durable in state.db; never above last_index. */
    uint64_t applied_index;
    bool state_lost; /* the state cannot be rebuilt, because the log has been trimmed */
    /* False if the directory is corrupt, copied or restored (I18 in
     * docs/internals/guarantees.md). */
    bool may_vote;
    const char *damage; /* a human-readable description of the damage, or NULL */
};

struct recovery {
    char *data_dir;
    char *home; /* the directory that contains the log and the state (generation.h) */
    /* The descriptor that holds the lock on the data directory, or 0 if no lock is held (S11 in
     * docs/internals/guarantees.md). */
    int lock_fd;
    struct segment_dir dir;
    struct ballot ballot;
    struct segment **writers; /* the open unsealed segments, oldest first */
    uint32_t writer_count;
    struct recovered found;
    struct high_water high_water;
    /* The index and term of the last entry before the oldest unsealed segment; 0 if there is
     * none. */
    uint64_t base_index, base_term;
    uint8_t base_hash[HASH_SIZE];
    /* True if the segment that recovery examined last is corrupt. The term and hash of its last
     * entry are then read from the next segment, which stores a copy of them. */
    bool last_unreadable;
    uint64_t last_term; /* the term of the last entry; 0 if the log is empty */
    uint8_t last_hash[HASH_SIZE];
    struct bytes old_configs; /* the newest configuration entries of sealed files, newest first */
};

#endif
