/* trial_rules.h - PURE: decides how one machine takes part in a staged release.
 *
 * The publisher first asks which machines are ready (the roll call). Once admitted to a stage, this
 * machine builds the new version (the candidate) from its local copy of the prefix plus the
 * release's changes. It then switches to the candidate, and must stay healthy for the bake time.
 * This is the trial. Meanwhile, the link `good` points to the previous version, so that the machine
 * can revert.
 *
 * The caller watches the plan's key, and calls trial_rules_see for each event after which the watch
 * has caught up with the log. The caller then asks trial_rules_next for a step, performs it, and
 * passes the outcome to trial_rules_finish; no event may be passed between these two calls. After
 * an event or a step, trial_rules_answer says what to report for the last event. The steps are
 * performed in trial.h. */
#ifndef DELIVERY_RELEASE_TRIAL_RULES_H
#define DELIVERY_RELEASE_TRIAL_RULES_H

#include "delivery/format/release_roster.h"

enum { TRIAL_SILENCE_MS = 30000, TRIAL_RETRY_MS = 1000, TRIAL_RELEASE_MAX = 64 };

enum trial_plan_state {
    TRIAL_PLAN_NONE,
    TRIAL_PLAN_UNREADABLE, /* the plan has an unknown format */
    TRIAL_PLAN_CALLING,
    TRIAL_PLAN_RUNNING,
    TRIAL_PLAN_PROMOTED,
    TRIAL_PLAN_ABORTED,
};

/* What a plan means for this machine. A zeroed struct means that there is no plan. */
struct trial_plan {
    enum trial_plan_state state;
    char release[TRIAL_RELEASE_MAX + 1];
    uint64_t change;  /* the change that wrote this version of the plan */
    uint64_t history; /* the history id stored in the plan */
    struct release_fingerprint fingerprint;
    uint64_t bake_ms;
    bool is_admitted; /* this machine may try the change */
    /* The following flags are false in a plan from an older version of the publisher. */
    bool asks;             /* the plan asks for the flags of release_answer.h */
    bool needs_connection; /* STEP_CONNECT must succeed before the trial passes */
    bool includes_unhealthy;
    bool is_listed;    /* this machine was ready at a roll call */
    bool was_admitted; /* this machine is admitted, or was admitted earlier */
    bool is_surveyed;  /* this machine must report whether the change affects it */
    /* The machines' names are stored in separate list keys (release_roster.h), and this machine has
     * not read its list yet. Until it does, it is treated as not listed in the plan. */
    bool needs_list;
};

struct trial_facts {
    uint64_t now_ms;
    /* The last complete state of the prefix in this machine's local copy. */
    uint64_t history, id;
    struct release_fingerprint fingerprint;
    /* The synced directory matches the local copy, and the service has been reloaded. */
    bool is_live;
    uint64_t rest_end_ms; /* no trial begins before this time */
    bool is_stopping, signs_off;
    const char *update_error; /* why an update or a reload keeps failing, or NULL */
    bool is_reverting;        /* the reload or health check after a revert is still pending */
    const char *health_error; /* why the health command fails outside a trial, or NULL */
};

enum trial_step {
    STEP_WAIT,        /* wait for an event, or until `due_ms` */
    STEP_RUN_HEALTH,  /* run the health command */
    STEP_CHECK_EDITS, /* run the check command if the live files were edited locally */
    STEP_CONFIRM,     /* read the plan linearizably, and this machine's list if needed */
    /* Verify the release's changes, build the candidate, and run the check command. */
    STEP_BUILD,
    STEP_DISCARD, /* remove the candidate */
    STEP_SWITCH,  /* point `good` at the live version, switch, and reload */
    /* Update the directory from the local copy, comparing all files. Keep the link `good`. */
    STEP_FOLLOW,
    STEP_KEEP, /* keep the live version, and remove `good` */
    /* Switch back by renaming `good` to the directory's path, and reload. The step fails only if
     * the rename fails. */
    STEP_REVERT,
    STEP_RECALL, /* read the report that this machine sent before `sync` restarted */
    /* Wait until the cluster has stored the report that this machine is about to switch. */
    STEP_ANNOUNCE,
    STEP_LOCATE, /* look up this machine in the latest plan's roster (release_roster.h) */
    /* Check that the candidate's files are unedited, and that a new connection to the cluster can
     * be opened. */
    STEP_CONNECT,
};

struct trial_outcome {
    enum trial_step step;
    bool is_ok;
    uint64_t begin_ms, end_ms;
    struct trial_plan plan; /* the plan that STEP_CONFIRM or STEP_LOCATE has read */
    /* The step was cut short by a stop signal, or by a new plan (see trial_rules_interrupts). */
    bool is_interrupted;
    bool is_unchanged; /* STEP_BUILD found that the candidate equals the live version */
    uint64_t answers;  /* the answer flags that STEP_RECALL has read for the current release */
};

/* The machine's answer to the current version of the plan. */
enum trial_answer { ANSWER_NONE, ANSWER_ACKNOWLEDGE, ANSWER_FAIL };

enum trial_failure {
    FAILURE_NONE,
    FAILURE_OF_STEP,        /* a step failed; the caller has the reason */
    FAILURE_OF_UPDATE,      /* see `update_error` */
    FAILURE_PLAN_IGNORED,   /* the plan predates a restore, or has an unknown format */
    FAILURE_NOT_READY,      /* this process was not ready at the roll call */
    FAILURE_PREFIX_CHANGED, /* the prefix has changed since the release was computed */
    FAILURE_CUT_OFF,        /* no contact with the cluster for TRIAL_SILENCE_MS */
    FAILURE_STOPPED,        /* the process was stopped by a signal, or crashed */
    FAILURE_RELEASE_ENDED,  /* the release ended without a promotion */
    /* The live files were edited after the roll call. The machine does not switch, because a revert
     * would make the service load the edits. */
    FAILURE_EDITED,
    FAILURE_WITHDRAWN, /* the plan no longer admits this machine */
};

/* The legal transitions are at the top of trial_rules.c. */
enum trial_phase {
    PHASE_IDLE,      /* no release is open, or the machine is not ready for it */
    PHASE_HEALTHY,   /* the roll call's checks have passed; STEP_CONFIRM comes next */
    PHASE_READY,     /* the machine waits for its stage */
    PHASE_RENDERED,  /* the candidate was built only to compare it with the live version */
    PHASE_BUILT,     /* the candidate was built for a trial */
    PHASE_ANNOUNCED, /* the cluster knows that the machine is about to switch */
    PHASE_CONFIRMED, /* the plan was read again just before the switch */
    PHASE_TRYING,    /* the candidate is live, and `good` points to the previous version */
    PHASE_FOLLOWED,  /* the directory matches the local copy, and `good` still exists */
    PHASE_DONE,      /* the machine has finished with this release */
};

/* What a machine knows about its part in its current release, `trial_rules.joined`. */
struct trial_part {
    bool is_asked;    /* some plan of the release has asked for answer flags */
    bool was_healthy; /* a health check has passed on the candidate */
    bool was_ready, has_switched, has_left, has_update_error;
    uint64_t effect; /* RELEASE_ANSWER_AFFECTED, RELEASE_ANSWER_UNAFFECTED or 0 */
    /* The result of a revert: RELEASE_ANSWER_BACK, possibly with RELEASE_ANSWER_UNHEALTHY, or 0. */
    uint64_t back;
    uint64_t inherited; /* the flags that an earlier `sync` process reported */
};

struct trial_rules {
    uint64_t interval_ms;
    enum trial_phase phase;
    enum trial_failure failure; /* why this machine failed in the release `joined` */
    struct trial_plan plan;     /* the plan of the last event; zeroed if it is ignored */
    struct trial_plan joined;   /* the release to which `phase` refers */
    struct trial_part part;
    bool has_event, is_ignored;
    /* True if STEP_RECALL is no longer needed. Either the report of the previous `sync` process has
     * been read, or a new report may already have overwritten it. */
    bool has_recalled;
    bool is_baked, must_connect, is_stopping;
    /* STEP_CHECK_EDITS has passed or is not needed. The check is repeated at each roll call, and
     * after building a candidate that differs from the live version. */
    bool has_checked_edits;
    bool has_passed;     /* the machine has passed the bake time of `plan` */
    bool has_followed;   /* STEP_FOLLOW was attempted in this trial */
    uint64_t arrived_ms; /* when `plan` arrived */
    uint64_t reloaded_ms, contact_ms, health_ms, retry_ms;
    /* Change id and history id of the promotion of the release that this machine has tried.
     * `promoted_id` is 0 if no such promotion has been seen. */
    uint64_t promoted_id, promoted_history;
    /* When to call trial_rules_next again after STEP_WAIT, or UINT64_MAX if there is no
     * deadline. */
    uint64_t due_ms;
};

/* Extracts what `plan` means for the machine `name`. `change` is the change that wrote the plan,
 * and `place` is the machine's entry in the roster (release_roster.h). */
struct trial_plan trial_rules_summarize(const struct release_plan *plan, uint64_t change,
                                        const char *name, const struct release_place *place);

/* `has_good` is true if the link `good` exists, which means that an earlier `sync` process has left
 * a trial unfinished. */
void trial_rules_open(struct trial_rules *rules, uint64_t interval_ms, bool has_good);

/* Handles an event after which the watch on the plan's key has caught up with the log. `history`
 * and `is_stale` come from that event. */
void trial_rules_see(struct trial_rules *rules, const struct trial_plan *plan, uint64_t history,
                     bool is_stale, uint64_t now_ms);

/* Returns the next step. If `facts->is_stopping` is set, the process may exit once this returns
 * STEP_WAIT. */
enum trial_step trial_rules_next(struct trial_rules *rules, const struct trial_facts *facts);
void trial_rules_finish(struct trial_rules *rules, const struct trial_outcome *outcome);

enum trial_answer trial_rules_answer(const struct trial_rules *rules);

/* Returns the reason for ANSWER_FAIL, and otherwise FAILURE_NONE. */
enum trial_failure trial_rules_failure(const struct trial_rules *rules);

/* Returns the flags of enum release_answer to report with any answer, including ANSWER_NONE. They
 * refer to the release `joined`. */
uint64_t trial_rules_flags(const struct trial_rules *rules);

/* Returns true if the arrival of `plan` must interrupt a running STEP_RUN_HEALTH or
 * STEP_CONNECT. */
bool trial_rules_interrupts(const struct trial_rules *rules, const struct trial_plan *plan);

/* Returns true if the caller may update the directory from the local copy and reload, outside the
 * steps of a trial. */
bool trial_rules_allows_update(const struct trial_rules *rules, const struct trial_facts *facts);

#endif
