/* flush_policy.h - PURE: decides when state.db is flushed, when it is checkpointed, and when other
 * background work comes first. flush_scheduler.h collects the facts and acts on the decision. */
#ifndef STORAGE_FLUSH_FLUSH_POLICY_H
#define STORAGE_FLUSH_FLUSH_POLICY_H

#include <stdbool.h>
#include <stdint.h>

/* A buffer that is not full is flushed after FLUSH_WAIT_MS. While changes keep arriving less than
 * FLUSH_PAUSE_MS apart, the wait is extended to FLUSH_GROWING_WAIT_MS, because in a larger flush
 * more changes share a row or a page. */
enum {
    FLUSH_WAIT_MS = 500,
    FLUSH_GROWING_WAIT_MS = 2000,
    FLUSH_PAUSE_MS = 50,
    FLUSH_CHECKPOINT_MS = 30000,
};

struct flush_facts {
    uint64_t now_ms;
    bool is_disk_full;

    bool is_dirty, is_full; /* the state of the buffer */
    bool has_ttl;           /* a buffered key has a TTL, and cannot expire until it is flushed */
    uint64_t added_ms;      /* when the buffer last grew */
    uint64_t flushed_ms;    /* when the last flush began, or the buffer became dirty */

    bool is_durable;        /* everything that was flushed is durable */
    bool has_checkpointed;  /* a checkpoint has run since the process started */
    bool has_moved_data;    /* state.db was shrunk, or values were copied into it outside a flush */
    bool seal_waits;        /* a full segment can be sealed after a checkpoint */
    bool purge_waits;       /* a trimmed segment can be deleted after a checkpoint */
    uint64_t checkpoint_ms; /* when the last checkpoint ended */
    uint64_t not_before_ms; /* the earliest time to retry after a failed checkpoint */

    uint32_t steps_due; /* steps of other work due before the next flush; see maintenance_steps() */
    bool is_snapshot_due;  /* a snapshot is being built, or is due to be removed */
    uint64_t pause_end_ms; /* a snapshot may delay the flush until this time (flush_pace.h) */
};

enum flush_action {
    FLUSH_ACTION_STEP,          /* do a step of other work, if there is one */
    FLUSH_ACTION_STEP_OR_FLUSH, /* do a step of other work, or flush if there is none */
    FLUSH_ACTION_FLUSH,
    FLUSH_ACTION_CHECKPOINT,
};

/* Returns what to do while no job is running. The caller may first ask with `is_disk_full` false.
 * If the result is FLUSH_ACTION_STEP, it would be the same on a full disk, so the caller need not
 * measure the free space. */
enum flush_action flush_policy_decide(const struct flush_facts *facts);

#endif
