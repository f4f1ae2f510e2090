/* repair_plan.h - PURE: decides what a repair writes after each comparison, and in what chunks.
 *
 * The cluster accepts or refuses a chunk as a whole. Each round therefore has smaller chunks than
 * the one before it, until a row that a validator rejects is alone. */
#ifndef OUTBOX_TABLES_REPAIR_PLAN_H
#define OUTBOX_TABLES_REPAIR_PLAN_H

#include <stdbool.h>
#include <stdint.h>

enum difference_kind {
    DIFFERENCE_MISSING, /* a row without a key */
    DIFFERENCE_CHANGED, /* the key has another value or tag */
    DIFFERENCE_EXTRA,   /* a key without a row */
    DIFFERENCE_UNFIT,   /* a row that cannot be published */
    DIFFERENCE_KINDS
};

/* The first chunk is small, because a quota admits any put, and lets the next ones wait for its
 * excess. */
enum { SMALL_CHUNK_ROWS = 32, LARGE_CHUNK_ROWS = 1000 };

/* The refusal of a chunk whose rows the relay could not read, for example because of a lock. */
#define REPAIR_UNREAD "unread"

enum repair_mode { REPAIR_NOTHING, REPAIR_MISSING, REPAIR_ALL };

/* The caller sets the first two members, and a comparison the third. */
struct repair_plan {
    enum repair_mode mode;
    uint64_t deletions_max;
    uint64_t counts[DIFFERENCE_KINDS];

    uint32_t rounds, chunk_rows, chunk_rows_max;
    uint64_t keys; /* that this round writes */
    /* A setback is a refusal that is not the fault of a row, such as that of a quota. */
    uint32_t setbacks, setbacks_in_round, setbacks_in_a_row;
    char refusal[40]; /* the error of the last refused chunk, or empty */
};

enum repair_step {
    REPAIR_STEP_DONE,    /* nothing more can be written */
    REPAIR_STEP_GUARDED, /* it would delete more keys than it may, so it writes nothing */
    REPAIR_STEP_REFUSED, /* the cluster does not take rows, but may do so later */
    REPAIR_STEP_WRITE,
    REPAIR_STEP_PAUSE, /* and then write */
};

uint64_t repair_plan_differences(const struct repair_plan *plan);

enum repair_step repair_plan_after_comparison(struct repair_plan *plan);

/* `refusal` is the error with which the relay has dropped rows since the last call, or NULL. */
enum repair_step repair_plan_after_chunk(struct repair_plan *plan, const char *refusal);

#endif
