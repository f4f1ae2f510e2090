/* release_promotion.h - the requests of a staged release that concern the prefix itself: whether it
 * has changed, the rehearsal, and the promotion. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_PROMOTION_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_PROMOTION_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/release/release.h"

/* A live writer rewrites its marker with every put, which is far more often than this. */
enum { RELEASE_PROMOTION_PATIENCE_MS = 60000 };

/* Set `target`, which is opened, and zero the rest. */
struct release_promotion {
    struct prefix_plan *target;
    char id[RELEASE_ID_SIZE]; /* of the release that was checked last */
    uint64_t unchanged_to;    /* the prefix is as at its base, at least up to this change */
    bool is_body_lost;        /* set if a write has found the body incomplete */
};

/* Finds out whether the prefix has changed between the base of the plan and `head`. The claim that
 * an interrupted large promotion has left is no change. */
enum ca_code release_promotion_check(struct release_promotion *promotion,
                                     const struct release_plan *plan, uint64_t head,
                                     bool *has_changed);

/* Has permissions and validators applied to the promotion of the target's changes. */
void release_promotion_rehearse(const struct release_promotion *promotion,
                                const struct release_plan *plan, struct ca_result *result);

/* Performs RELEASE_PROMOTE with the stored body, after release_promotion_check. Without an error,
 * the target's id and cursor move to the last put. */
void release_promotion_write(struct release_promotion *promotion,
                             const struct release_action *action, struct prefix_outcome *outcome);

/* Moves the target to a change that includes all of a plan that someone else has promoted. If its
 * marker remains and has not been written for `patience_ms`, this writes the changes again. */
void release_promotion_finish(struct release_promotion *promotion, const struct release_plan *plan,
                              uint64_t patience_ms, struct prefix_outcome *outcome);

#endif
