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

/* In a roll call, the publisher asks which machines are ready. Once enough machines are ready, the
 * publisher stops waiting for the others if no new answer has arrived for this long and no machine
 * is still running its checks. */
enum { RELEASE_QUIET_MS = 5000 };

enum release_intent {
    RELEASE_INTENT_START, /* starts a release, or resumes an open release of the same files */
    RELEASE_INTENT_RESUME,
    RELEASE_INTENT_PROMOTE,
    RELEASE_INTENT_ABORT,
    RELEASE_INTENT_APPROVE, /* approves a release, or resumes it if already approved */
};

/* The input for a decision. The caller must read the reports before the other facts. If a machine's
 * report was caused by an event such as a change of the prefix, the other facts then show that
 * event too. */
struct release_facts {
    uint64_t now_ms;
    const struct release_report *reports; /* one for each known machine */
    size_t report_count;
    /* The number of machines that signed off (left the fleet) during another release. They are not
     * in `reports`. */
    size_t signed_off_count;
    uint64_t reports_change; /* change id of the plan version that `reports` answer */
    uint64_t history;
    /* The stored plan, or NULL if it is missing or invalid. Unless this publisher wrote the plan,
     * the caller must have loaded the plan's machine lists (release_roster.h). If
     * `plan->range_count` is still nonzero, the lists are considered incomplete. */
    const struct release_plan *plan;
    uint64_t plan_change; /* last change of the plan's key; 0 if the key does not exist */
    /* The next two fields refer to the plan that release_rules_subject returns. `is_body_complete`
     * says whether the release's changes (its body) are fully stored. It is needed only until this
     * publisher has written the plan. */
    bool has_prefix_changed; /* the prefix changed after the plan's `base` */
    bool is_body_complete;
    /* A key that was changed, if `has_prefix_changed` is set. May be NULL or empty. */
    const char *changed_key;
};

/* The options that override the stored plan when a repeated `publish` command resumes a release. */
struct resume_overrides {
    char stages[RELEASE_STAGES_SIZE];
    uint64_t at_once;
    bool is_at_once_percent, include_unhealthy;
};

/* The state of one run of a publisher. Set `intent` and the inputs that it needs, and zero the
 * rest. RELEASE_INTENT_START needs the whole `plan`, in the state RELEASE_STATE_CALLING. With the
 * other intents, `plan.id` selects the release, and an empty id matches any release.
 * RELEASE_INTENT_ABORT uses `plan.reason` as the reason for the abort. The owner must free `plan`
 * with release_plan_close. */
struct release_run {
    enum release_intent intent;
    /* If `supersedes` or `is_empty` is set, RELEASE_INTENT_START aborts an open release that
     * publishes different files. */
    bool supersedes;
    bool is_empty;            /* there is nothing to write */
    struct release_plan plan; /* the plan as this run last wrote or read it */
    uint64_t change;          /* change id of this run's last write of the plan, or 0 */
    bool has_joined;          /* this run has written the plan, or tried to take it over */
    /* Stop before the promotion. This run's setting may differ from the stored plan's. */
    bool no_promote;
    struct resume_overrides overrides;
    bool owns_body;    /* this run began the release, and has yet to write the body */
    uint64_t since_ms; /* when this run last wrote the plan or the body */
    /* The number of answers to the current roll call, and when that number last increased. */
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
