/* release_rules.h - PURE: decides the next step of the publisher of a staged release.
 *
 * The caller reads the facts, performs the action, and repeats that until the action is
 * RELEASE_STEP_STOP. After a put whose condition did not hold, it only reads the facts again. What
 * the answers of the machines lead to is decided in release_stages.h. */
#ifndef DELIVERY_RELEASE_RELEASE_RULES_H
#define DELIVERY_RELEASE_RELEASE_RULES_H

#include "delivery/release/release_action.h"
#include "delivery/release/release_standing.h"

/* The call ends when no further machine has answered for this long, and none is checking. */
enum { RELEASE_QUIET_MS = 5000 };

enum release_intent {
    RELEASE_INTENT_START, /* resumes an open release of the same tree */
    RELEASE_INTENT_RESUME,
    RELEASE_INTENT_PROMOTE,
    RELEASE_INTENT_ABORT,
    RELEASE_INTENT_APPROVE, /* resumes a release that has already been approved */
};

/* Read the reports first, so that whatever made a machine answer is among the other facts. */
struct release_facts {
    uint64_t now_ms;
    const struct release_report *reports; /* of all machines that are known */
    size_t report_count;
    size_t signed_off_count; /* during another release; they have no report */
    uint64_t reports_change; /* the change for which their states were determined */
    uint64_t history;
    /* The stored one; NULL if there is none, or it is not valid. Unless it is this run's last
     * write, it is packed only if its lists are incomplete. */
    const struct release_plan *plan;
    uint64_t plan_change; /* the last change of its key; 0 if the key does not exist */
    /* These two are about the plan that release_rules_subject returns. The second is needed only
     * until the run has written the plan. */
    bool has_prefix_changed; /* after `base` */
    bool is_body_complete;
    const char *changed_key; /* with `has_prefix_changed`; may be NULL or empty */
};

/* What a repeated `publish` changes in the release that it resumes. */
struct resume_overrides {
    char stages[RELEASE_STAGES_SIZE];
    uint64_t at_once;
    bool is_at_once_percent, include_unhealthy;
};

/* One publisher. Set `intent`, and zero the rest. RELEASE_INTENT_START needs the whole `plan`, in
 * the state RELEASE_STATE_CALLING. The others accept only the release `plan.id`, unless that is
 * empty, and RELEASE_INTENT_ABORT writes `plan.reason`. Close `plan` at the end. */
struct release_run {
    enum release_intent intent;
    /* For RELEASE_INTENT_START. Both abort an open release of other files. */
    bool supersedes;
    bool is_empty;            /* there is nothing to write */
    struct release_plan plan; /* as it was last written or seen */
    uint64_t change;          /* of this publisher's last write of the plan; 0: none */
    bool has_joined;          /* it has written the plan, or tried to take it over */
    bool no_promote;          /* what this publisher wants, whatever others write */
    struct resume_overrides overrides;
    bool owns_body;                /* it has begun the release, and has yet to write the body */
    uint64_t since_ms;             /* when it wrote the plan or the body */
    uint64_t answers, answered_ms; /* during the call: their number, and when it last rose */
};

/* Returns the plan of the release that this run is about, given the stored one. Both may be NULL.
 */
const struct release_plan *release_rules_subject(const struct release_run *run,
                                                 const struct release_plan *stored,
                                                 uint64_t history);

/* Replaces `action` by the next step. */
void release_rules_next(struct release_run *run, const struct release_facts *facts,
                        struct release_action *action);

/* Records that the action has succeeded. `change` is the id that the plan's key got, and is ignored
 * after RELEASE_STEP_WRITE_BODY. */
void release_rules_done(struct release_run *run, const struct release_action *action,
                        uint64_t change, uint64_t now_ms);

/* Replaces `action` by the abort of a run that has written its plan, after the cluster has rejected
 * the body or the promotion. */
void release_rules_reject(const struct release_run *run, const char *reason,
                          struct release_action *action);

#endif
