/* release_action.h - PURE: describes the next step that the publisher of a staged release must
 * perform. The step is chosen in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_ACTION_H
#define DELIVERY_RELEASE_RELEASE_ACTION_H

#include "delivery/format/release_plan.h"

enum release_outcome {
    RELEASE_OUTCOME_PROMOTED,
    RELEASE_OUTCOME_PASSED,  /* all stages have passed, and `no_promote` is set */
    RELEASE_OUTCOME_ABORTED, /* see `cause` and `reason` in the plan */
    RELEASE_OUTCOME_EXPIRED,
    RELEASE_OUTCOME_VOID,     /* the cluster was restored */
    RELEASE_OUTCOME_MISSING,  /* there is no release */
    RELEASE_OUTCOME_OTHER,    /* the stored release is not the requested release */
    RELEASE_OUTCOME_OUTDATED, /* the prefix changed before the plan was written */
    RELEASE_OUTCOME_AWAITS_APPROVAL,
    /* The intent is RELEASE_INTENT_APPROVE, but the release has not reached an `approve` stage. */
    RELEASE_OUTCOME_NEEDS_NO_APPROVAL,
    /* The requested stages omit a stage that has passed, or an `approve` stage. */
    RELEASE_OUTCOME_OTHER_STAGES,
    RELEASE_OUTCOME_NEEDLESS, /* there is nothing to write, and no release is open */
};

enum release_step {
    RELEASE_STEP_WAIT,
    RELEASE_STEP_WRITE_PLAN, /* write `plan` */
    RELEASE_STEP_WRITE_BODY, /* replace the stored changes (release_body.h) with the new ones */
    RELEASE_STEP_PROMOTE,    /* write the stored changes to the prefix, together with `plan` */
    RELEASE_STEP_STOP,
    /* Abort another release by writing `plan`, and wait for that release's machines to revert. */
    RELEASE_STEP_SUPERSEDE,
};

/* A zeroed action is empty. The owner must free `plan` with release_plan_close. */
struct release_action {
    enum release_step step;
    struct release_plan plan;
    bool writes_lists; /* write the machine lists (release_roster.h) before `plan` */
    /* Each put of this action succeeds only if the last change of the plan's key has this id. */
    uint64_t plan_change;
    bool checks_prefix; /* the put also requires that the prefix is unchanged since plan.base */
    enum release_outcome outcome; /* set for RELEASE_STEP_STOP */
};

/* Makes the action write a copy of `plan`, and returns that copy for the caller to change. */
struct release_plan *release_action_write(struct release_action *action,
                                          const struct release_plan *plan);

/* Makes the action write `plan` as aborted. A reason that is too long is truncated. */
__attribute__((format(printf, 4, 5))) void release_action_abort(struct release_action *action,
                                                                const struct release_plan *plan,
                                                                enum release_cause cause,
                                                                const char *format, ...);

#endif
