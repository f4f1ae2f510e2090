/* scrub.h - reads all that this node has stored, again and again, to find damage: sealed segments
 * by their digest, rows of the unsealed log and of state.db by their checksums (S6).
 *
 * It reads a small slice at a time, with pauses, so that nobody waits for it. What happens to
 * damage is decided in maintenance.c. */
#ifndef STORAGE_MAINTENANCE_SCRUB_H
#define STORAGE_MAINTENANCE_SCRUB_H

#include "storage/file/file_digest.h"
#include "storage/index/segment_set.h"
#include "storage/state/state_check.h"

enum {
    SCRUB_SLICE_PAUSE_MS = 50,   /* between two slices */
    SCRUB_SLICE_PAUSES = 15,     /* or as many times as long as the slice took, if that is more */
    SCRUB_PASS_PAUSE_MS = 60000, /* between two passes */
};

enum scrub_damage {
    SCRUB_NO_DAMAGE,
    SCRUB_SEGMENT_DAMAGED, /* a sealed segment */
    SCRUB_INDEX_DAMAGED,   /* the .index of a sealed segment */
    SCRUB_TIMES_DAMAGED,   /* only the times in an .index, which works without them */
    SCRUB_KEYS_DAMAGED,    /* only its key section, which is built again (key_reindex.h) */
    SCRUB_LOG_DAMAGED,     /* an unsealed segment */
    SCRUB_STATE_DAMAGED,   /* state.db */
};

enum scrub_phase {
    SCRUB_NEXT_SEGMENT,
    SCRUB_SEALED_FILE, /* the digest of a sealed segment */
    SCRUB_INDEX_FILE,  /* an index job checks its .index file */
    SCRUB_LOG_ROWS,    /* the rows of an unsealed one */
    SCRUB_STATE_ROWS,
};

struct scrub {
    enum scrub_phase phase;
    uint64_t next_index; /* first log index of the current segment, or of the next one */
    uint64_t index;      /* next row of an unsealed segment */
    struct bytes rows;
    struct file_digest digest;
    enum scrub_damage index_damage; /* what the index job has found */
    struct state_check state;
    uint64_t due_ms;
    uint32_t urgent_passes;  /* passes left to do without pauses */
    uint64_t passes, damage; /* counters */
};

void scrub_close(struct scrub *scrub);

/* A read met damage somewhere: checks everything, now and without pauses. */
void scrub_start_now(struct scrub *scrub);

bool scrub_due(const struct scrub *scrub, uint64_t now_ms);

/* Checks one slice. *handle is the segment that is damaged, NULL if it is state.db. The next call
 * continues after the damage. ERR_IO: the disk refused. */
MUST_USE enum err scrub_step(struct scrub *scrub, struct segment_set *segments, struct state *state,
                             uint64_t now_ms, enum scrub_damage *damage,
                             struct segment_handle **handle);

#endif
