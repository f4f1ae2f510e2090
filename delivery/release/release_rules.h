/* release_rules.h - PURE: decides the next step of the publisher of a staged release.
 *
 * The caller reads the facts, performs the action, and repeats that until the action is
 * RELEASE_STOP. After a put whose condition did not hold, it only reads the facts again. */
#ifndef DELIVERY_RELEASE_RELEASE_RULES_H
#define DELIVERY_RELEASE_RELEASE_RULES_H

#include "delivery/format/release_plan.h"
#include "delivery/rollout/rollout.h"

/* The call ends when no further machine has answered for this long. */
enum { RELEASE_QUIET_MS = 5000 };

enum release_intent {
    RELEASE_INTENT_START, /* resumes an open release of the same tree */
    RELEASE_INTENT_RESUME,
    RELEASE_INTENT_PROMOTE,
    RELEASE_INTENT_ABORT,
    RELEASE_INTENT_APPROVE, /* resumes a release that has already been approved */
};

enum release_outcome {
    RELEASE_IS_PROMOTED,
    RELEASE_HAS_PASSED, /* all stages, with `no_promote` */
    RELEASE_IS_ABORTED, /* see `cause` and `reason` of the run's plan */
    RELEASE_HAS_EXPIRED,
    RELEASE_IS_VOID,     /* the cluster was restored */
    RELEASE_IS_MISSING,  /* there is no release */
    RELEASE_IS_OTHER,    /* another release is open, or the id differs */
    RELEASE_IS_OUTDATED, /* the prefix changed before the plan was written */
    RELEASE_AWAITS_APPROVAL,
    RELEASE_NEEDS_NO_APPROVAL, /* RELEASE_INTENT_APPROVE, but it has not reached an `approve` */
    RELEASE_HAS_OTHER_STAGES,  /* the given ones omit a stage that has passed, or an `approve` */
    RELEASE_IS_NEEDLESS,       /* `is_empty`, and no release is open any more */
};

/* The answer of a machine: ROLLOUT_BEHIND is silence. */
struct release_report {
    char name[RELEASE_NAME_SIZE]; /* without RELEASE_CONSUMER_SUFFIX */
    enum rollout_state state;
    const char *failure; /* may be NULL */
    uint64_t answers;    /* enum release_answer; 0 unless they are about this release */
    const char *detail;  /* the reason that came with them, or NULL */
    bool is_silent;      /* the cluster no longer hears from it */
};

/* What a plan and a report together say about a machine. */
enum release_standing {
    /* During a call. */
    RELEASE_MACHINE_READY,
    RELEASE_MACHINE_CHECKING,
    RELEASE_MACHINE_SILENT,
    RELEASE_MACHINE_LEFT_OUT, /* also later, if it was not ready */
    /* Members. */
    RELEASE_MACHINE_TRYING, /* it has not answered this plan */
    RELEASE_MACHINE_PASSED,
    RELEASE_MACHINE_FAILED,
    RELEASE_MACHINE_LEFT,
    /* The other machines that were ready. */
    RELEASE_MACHINE_WAITING,
    RELEASE_MACHINE_UNAFFECTED,
    RELEASE_MACHINE_DROPPED, /* it went away before it switched */
};

/* Where a machine is after an abort. */
enum release_return {
    RELEASE_RETURN_NEEDLESS, /* it has not switched */
    RELEASE_RETURN_PENDING,
    RELEASE_RETURN_HEALTHY,
    RELEASE_RETURN_UNHEALTHY, /* see `detail` of its report */
    RELEASE_RETURN_UNKNOWN,   /* it has stopped, is silent, or cannot give this answer */
};

/* Read the reports first, so that whatever made a machine answer is among the other facts. */
struct release_facts {
    uint64_t now_ms;
    const struct release_report *reports; /* of all machines that are known */
    size_t report_count;
    uint64_t reports_change; /* the change for which their states were determined */
    uint64_t history;
    const struct release_plan *plan; /* the stored one; NULL if there is none, or it is not valid */
    uint64_t plan_change;            /* the last change of its key; 0 if the key does not exist */
    /* These two are about the plan that release_rules_subject returns. */
    bool has_prefix_changed; /* after `base` */
    bool is_body_complete;
};

/* One publisher. Set `intent`, and zero the rest. RELEASE_INTENT_START needs the whole `plan`, in
 * the state RELEASE_CALLING. The others accept only the release `plan.id`, unless that is empty,
 * and RELEASE_INTENT_ABORT writes `plan.reason`. Close `plan` at the end. */
struct release_run {
    enum release_intent intent;
    /* For RELEASE_INTENT_START. Both abort an open release of other files. */
    bool supersedes;
    bool is_empty;                 /* there is nothing to write */
    struct release_plan plan;      /* as it was last written or seen */
    uint64_t change;               /* of this publisher's last write of the plan; 0: none */
    bool has_joined;               /* it has written the plan, or tried to take it over */
    bool no_promote;               /* what this publisher wants, whatever others write */
    bool owns_body;                /* it has begun the release, and has yet to write the body */
    uint64_t since_ms;             /* when it wrote the plan or the body */
    uint64_t answers, answered_ms; /* during the call: their number, and when it last rose */
};

enum release_step {
    RELEASE_WAIT,
    RELEASE_WRITE_PLAN, /* write `plan` */
    RELEASE_WRITE_BODY, /* delete the slices that exist, and write the new ones */
    RELEASE_PROMOTE,    /* write the changes of the body and `plan` in one put */
    RELEASE_STOP,
    RELEASE_SUPERSEDE, /* write `plan`, which aborts another release, and wait for its members */
};

/* A zeroed action is empty. Close `plan` at the end. */
struct release_action {
    enum release_step step;
    struct release_plan plan;
    uint64_t plan_change; /* every put requires that this is the last change of the plan's key */
    bool checks_prefix;   /* and, if set, that the prefix has not changed after plan.base */
    enum release_outcome outcome; /* of RELEASE_STOP */
};

/* The answers of the members of a running plan, or of all machines during the call. */
struct release_tally {
    uint64_t total, passed, failed, silent;
    const struct release_report *first_failed;   /* or NULL */
    uint64_t checking;                           /* of `silent`, during a call */
    uint64_t waiting, unaffected, dropped, left; /* these are not part of `total` */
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
 * after RELEASE_WRITE_BODY. */
void release_rules_done(struct release_run *run, const struct release_action *action,
                        uint64_t change, uint64_t now_ms);

/* Replaces `action` by the abort of a run that has written its plan, after the cluster has rejected
 * the body or the promotion. */
void release_rules_reject(const struct release_run *run, const char *reason,
                          struct release_action *action);

struct release_tally release_rules_tally(const struct release_plan *plan,
                                         const struct release_report *reports, size_t count);

/* `report` is NULL if the consumer of the machine does not exist. */
enum release_standing release_rules_standing(const struct release_plan *plan, const char *name,
                                             const struct release_report *report);
enum release_return release_rules_return(const struct release_plan *plan, const char *name,
                                         const struct release_report *report);

/* Returns why a machine is left out, has dropped out or has failed. Borrowed from `report`, which
 * may be NULL. */
const char *release_rules_reason(const struct release_report *report);

#endif
