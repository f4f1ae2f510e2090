/* release_drive.h - runs the publisher of a staged release until it has a result.
 *
 * The decisions are in release_rules.h. The caller prints the progress and the result. */
#ifndef DELIVERY_RELEASE_RELEASE_DRIVE_H
#define DELIVERY_RELEASE_RELEASE_DRIVE_H

#include "delivery/release/release_promotion.h"
#include "delivery/rollout/presence_map.h"

enum release_drive_end {
    RELEASE_DRIVE_CONTINUES, /* never returned by release_drive */
    /* The result is in `action.outcome`. For the values below, except RELEASE_DRIVE_REPLACED, the
     * driver's `error` has the cause. */
    RELEASE_DRIVE_CONCLUDED,
    RELEASE_DRIVE_UNSTARTED,   /* the dry run of the promotion has failed */
    RELEASE_DRIVE_GAVE_UP,     /* the release may still be open */
    RELEASE_DRIVE_UNCONFIRMED, /* another publisher promoted the release; a later read failed */
    RELEASE_DRIVE_UNFINISHED,  /* promoted, but the prefix may be incomplete */
    RELEASE_DRIVE_REPLACED,    /* promoted earlier, but its changes were since overwritten */
};

/* Set `run` and `promotion`, and zero the rest. To start a release, `promotion.target` must contain
 * the changes to release.
 *
 * The callback `promotion.on_event` may read this struct. At RELEASE_EVENT_WAIT, `seen` has the
 * machines' answers to the current plan so far. At RELEASE_EVENT_STEP, `action` has succeeded, but
 * `run` has not been updated yet. At RELEASE_EVENT_STOP, `action` has the outcome.
 *
 * After an abort, and after the step RELEASE_STEP_SUPERSEDE, the driver waits for the machines to
 * revert. Once this wait begins, `aborted` holds the aborted plan, and `seen` holds the machines'
 * reports. Pass both to release_rules_return to get a machine's progress. At each
 * RELEASE_EVENT_REVERTING, `done` of `total` machines have reverted; RELEASE_EVENT_REVERTED ends
 * the wait, and precedes RELEASE_EVENT_STOP. */
struct release_driver {
    struct release_run *run;
    struct release_promotion promotion;
    struct release seen;
    struct release_action action;
    struct release_plan aborted;
    struct ca_error error; /* may be CA_OK if `promotion.is_body_lost` is set */
    uint64_t reached_ms;   /* when the release's state was last read */
    uint32_t rounds;       /* number of times the release's state was read */
    /* When the cluster last heard from each machine, as of `surveyed_ms`. */
    struct presence_map presence;
    uint64_t surveyed_ms;
    bool has_promoted;
};

/* Runs the release until it has a result. After a promotion, `promotion.target->id` is at or after
 * the last promoted change. */
enum release_drive_end release_drive(struct release_driver *driver);
void release_driver_close(struct release_driver *driver);

#endif
