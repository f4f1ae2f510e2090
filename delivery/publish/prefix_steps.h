/* prefix_steps.h - PURE: the order and the conditions of the puts of a large publish. While the
 * puts are written, a marker key shows that the prefix is incomplete (prefix_marker.h).
 *
 * Every put ends with a change of the prefix's own marker, on the condition that the marker has not
 * changed since the previous put. A writer therefore stops if another writer has taken over, or if
 * a restore has discarded one of its puts. The requests are sent by prefix_write.h.
 *
 * The first put, the claim, reserves the prefix by writing the marker. Before any other key
 * changes, the marker is given a base, which is the change id of the prefix's last complete state.
 * Some steps work through a range of items (markers or changes), and may take several puts. */
#ifndef DELIVERY_PUBLISH_PREFIX_STEPS_H
#define DELIVERY_PUBLISH_PREFIX_STEPS_H

#include "delivery/format/prefix_marker.h"

enum prefix_step_kind {
    PREFIX_STEP_CLAIM,
    PREFIX_STEP_CHECK, /* only reads; fails if a key other than the marker changed after `since` */
    /* Stores the base in the marker. If the publish promotes a staged release, this put also writes
     * the release's plan. */
    PREFIX_STEP_BEGIN,
    PREFIX_STEP_MARK,     /* writes the markers of subdirectories; items are marker numbers */
    PREFIX_STEP_CHANGE,   /* writes the changes; items are change numbers */
    PREFIX_STEP_UNMARK,   /* deletes the markers of subdirectories; items are marker numbers */
    PREFIX_STEP_END,      /* deletes the marker */
    PREFIX_STEP_WITHDRAW, /* deletes the marker if the publish fails right after the claim */
    PREFIX_STEP_DONE,     /* DONE, FAILED and STOPPED are final states */
    PREFIX_STEP_FAILED,   /* no key other than the marker was changed */
    PREFIX_STEP_STOPPED,  /* the prefix may be incomplete */
};

struct prefix_step {
    enum prefix_step_kind kind;
    /* The put requires that the marker's newest change has this id. 0 requires that the marker does
     * not exist. */
    uint64_t marker_id;
    /* If true, the put requires that no key under the prefix has changed after `since`. */
    bool has_since;
    uint64_t since;
    /* The range of items that remain. The put takes one or more items, starting at `first`. */
    uint64_t first, end;
    bool removes_marker;         /* if false, the put writes `marker` */
    struct prefix_marker marker; /* value for the prefix's own marker */
};

/* Set the first four members, and zero the rest. */
struct prefix_steps {
    /* The markers that existed at `diff_id`, the change at which the diff was computed, plus the
     * markers that the changes need. */
    const struct prefix_markers *markers;
    const char *tree;
    uint64_t diff_id, change_count;
    enum prefix_step_kind kind;
    /* The base for markers that do not have one yet: the change id just before the claim.
     * PREFIX_STEP_CHECK proves that the prefix did not change between `diff_id` and the claim.
     * `diff_id` itself is not used, because a publish of an enclosing prefix may have been
     * unfinished at that point. */
    uint64_t base;
    uint64_t last_id; /* last change id of the previous put, which is the marker's id */
    uint64_t written; /* number of items written for the current `kind` */
};

struct prefix_step prefix_steps_next(const struct prefix_steps *steps);

/* Returns the value to write to the marker at index `number` of `steps->markers`. */
struct prefix_marker prefix_steps_marker(const struct prefix_steps *steps, uint32_t number);

/* Reports that the step has succeeded with `count` items, and that its put ended at `last_id`. Both
 * arguments are ignored after PREFIX_STEP_CHECK. */
void prefix_steps_succeed(struct prefix_steps *steps, uint64_t count, uint64_t last_id);

/* Reports that the step has failed, or that its outcome is unknown. */
void prefix_steps_fail(struct prefix_steps *steps);

/* Reports that a put was rejected before any key other than the writer's own markers was changed.
 * The remaining steps delete these markers. */
void prefix_steps_undo(struct prefix_steps *steps);

#endif
