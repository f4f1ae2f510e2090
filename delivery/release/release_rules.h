/* release_rules.h - PURE: decides the next step of the publisher of a staged release.
 *
 * The caller fills struct release_facts from the cluster, calls release_rules_next, and performs
 * the resulting action, until that action is RELEASE_STEP_STOP. If the condition of a put fails,
 * the caller skips release_rules_done and reads the facts again. The machines' answers are
 * evaluated in release_stages.h. */
#ifndef DELIVERY_RELEASE_RELEASE_RULES_H
#define DELIVERY_RELEASE_RELEASE_RULES_H

#include "delivery/release/release_action.h"
#include "delivery/release/release_standing.h"

/* The call, in which the publisher asks which machines are ready, ends when no further machine has
 * answered for this long, and no machine is still running its checks. */
enum { RELEASE_QUIET_MS = 5000 };

enum release_intent {
    RELEASE_INTENT_START, /* starts a release, or resumes an open one of the same files */
    RELEASE_INTENT_RESUME,
    RELEASE_INTENT_PROMOTE,
    RELEASE_INTENT_ABORT,
    RELEASE_INTENT_APPROVE, /* approves a release, or resumes it if already approved */
};

/* The input for a decision. Read the reports first, so that the other facts include any event that
 * caused a machine's answer. */
struct release_facts {
    uint64_t now_ms;
    const struct release_report *reports; /* one for each known machine */
    size_t report_count;
    /* The number of machines that signed off (left the fleet) during another release. They are not
     * in `reports`. */
    size_t signed_off_count;
    uint64_t reports_change; /* the plan change that the states in `reports` refer to */
    uint64_t history;
    /* The stored plan, or NULL if it is missing or invalid. Unless this run wrote it, the caller
     * must have loaded its machine lists (release_roster.h). A plan that still has ranges instead
     * of machines is taken to have incomplete lists. */
    const struct release_plan *plan;
    uint64_t plan_change; /* last change of the plan's key; 0 if the key does not exist */
    /* The next two fields refer to the plan that release_rules_subject returns. `is_body_complete`
     * is needed only until the run has written the plan. */
    bool has_prefix_changed; /* the prefix changed after the plan's `base` */
    bool is_body_complete;
    const char *changed_key; /* with `has_prefix_changed`; may be NULL or empty */
};

/* What a repeated `publish` changes in the release that it resumes. */
struct resume_overrides {
    char stages[RELEASE_STAGES_SIZE];
    uint64_t at_once;
    bool is_at_once_percent, include_unhealthy;
};

/* The state of one run of a publisher. Set `intent` and the inputs that it needs, and zero the
 * rest. RELEASE_INTENT_START needs the whole `plan`, in the state RELEASE_STATE_CALLING. The other
 * intents accept only the release `plan.id`, unless that is empty, and RELEASE_INTENT_ABORT uses
 * `plan.reason` as the reason for the abort. Close `plan` at the end. */
struct release_run {
    enum release_intent intent;
    /* For RELEASE_INTENT_START. If `supersedes` or `is_empty` is set, an open release of different
     * files is aborted. */
    bool supersedes;
    bool is_empty;            /* there is nothing to write */
    struct release_plan plan; /* as it was last written or seen */
    uint64_t change;          /* id of this run's last write of the plan; 0: none */
    bool has_joined;          /* this run has written the plan, or tried to take it over */
    bool no_promote;          /* this run's own setting, regardless of the stored plan */
    struct resume_overrides overrides;
    bool owns_body;    /* this run began the release, and has yet to write the body */
    uint64_t since_ms; /* when this run last wrote the plan or the body */
    /* During the call: the number of answers, and when that number last increased. */
    uint64_t answers, answered_ms;
};

/* Returns the plan of the release that this run acts on, or NULL. `stored` is the stored plan, and
 * may be NULL. */
const struct release_plan *release_rules_subject(const struct release_run *run,
                                                 const struct release_plan *stored,
                                                 uint64_t history);

/* Replaces `action` by the next step. */
void release_rules_next(struct release_run *run, const struct release_facts *facts,
                        struct release_action *action);

/* Records that the action has succeeded. `change` is the id of the change that wrote the plan, and
 * is ignored after RELEASE_STEP_WRITE_BODY. */
void release_rules_done(struct release_run *run, const struct release_action *action,
                        uint64_t change, uint64_t now_ms);

/* Replaces `action` with an abort of the release. Call it when the cluster has rejected the body or
 * the promotion. The run must already have written its plan. */
void release_rules_reject(const struct release_run *run, const char *reason,
                          struct release_action *action);

#endif
