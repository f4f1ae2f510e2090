/* release_promotion.h - promotes a staged release, which means writing its stored changes (its
 * body) to the prefix. Also checks that the prefix has not changed during the release, and
 * rehearses the promotion as a dry run. */
#ifndef DELIVERY_RELEASE_RELEASE_PROMOTION_H
#define DELIVERY_RELEASE_RELEASE_PROMOTION_H

#include "delivery/publish/publication.h"
#include "delivery/release/release.h"

/* How long a marker key (prefix_marker.h) may stay unchanged before its writer is presumed dead. A
 * live writer rewrites its marker with every put, and its puts follow each other much faster than
 * this. */
enum { RELEASE_PROMOTION_PATIENCE_MS = 60000 };

/* The progress of a publisher. The first five kinds are described in release_drive.h. */
struct release_event {
    enum release_event_kind {
        RELEASE_EVENT_WAIT,
        RELEASE_EVENT_STEP,
        RELEASE_EVENT_STOP,
        RELEASE_EVENT_REVERTING,
        RELEASE_EVENT_REVERTED,
        RELEASE_EVENT_SLICES,  /* `done` of `total` slices of the body are stored */
        RELEASE_EVENT_LOCK,    /* `key` is left out of the promotion, because it is a lock */
        RELEASE_EVENT_WRITE,   /* the write described by `write` is about to begin */
        RELEASE_EVENT_CHANGES, /* `done` of `total` changes are rehearsed or written */
        RELEASE_EVENT_END,     /* a rehearsal or a write has ended, successfully or not */
    } kind;
    uint64_t done, total;
    struct span key;
    const struct prefix_write *write;
};

/* Set the first three members, and zero the rest. */
struct release_promotion {
    struct publication *target; /* must be open */
    void (*on_event)(void *owner, const struct release_event *event);
    void *owner;
    char id[RELEASE_ID_SIZE]; /* id of the release that was checked last */
    /* The prefix is known to be unchanged from the plan's `base` up to this change id. */
    uint64_t unchanged_to;
    /* A changed key that release_promotion_check has found; may be empty. */
    char changed_key[CHANGE_KEY_MAX + 1];
    bool is_body_lost; /* set if a write has found the body incomplete */
};

void release_promotion_notify(const struct release_promotion *promotion,
                              struct release_event event);

/* Finds out whether the prefix has changed between the base of the plan and `head`. A large
 * promotion that is interrupted before it changes any key leaves only its marker key behind. Such a
 * marker does not count as a change. */
enum ca_code release_promotion_check(struct release_promotion *promotion,
                                     const struct release_plan *plan, uint64_t head,
                                     bool *has_changed);

/* Performs a dry run of the promotion, using the changes in `promotion->target`. The cluster checks
 * permissions and runs validators. */
void release_promotion_rehearse(struct release_promotion *promotion,
                                const struct release_plan *plan, struct ca_result *result);

/* Performs RELEASE_STEP_PROMOTE with the stored body, after release_promotion_check. On success,
 * advances `target->id` and `target->cursor` to the last change written. */
void release_promotion_write(struct release_promotion *promotion,
                             const struct release_action *action, struct prefix_outcome *outcome);

/* Waits until another publisher's promotion of `plan` is complete, and advances `target->id` to a
 * change at or after the end of that promotion. If the promotion's marker remains and is not
 * rewritten for `patience_ms`, this function takes over and writes the changes again. */
void release_promotion_finish(struct release_promotion *promotion, const struct release_plan *plan,
                              uint64_t patience_ms, struct prefix_outcome *outcome);

#endif
