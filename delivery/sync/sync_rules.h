/* sync_rules.h - PURE: decides the next step of `sync`.
 *
 * Watch events trigger no work directly; they only update struct sync_facts. The next step is given
 * by the first matching row of the table in docs/internals/delivery.md. sync_loop.h performs the
 * step. */
#ifndef DELIVERY_SYNC_SYNC_RULES_H
#define DELIVERY_SYNC_SYNC_RULES_H

#include "delivery/release/trial_rules.h"

#define SYNC_NEVER UINT64_MAX

/* An update waits at most this long for further changes, so that they go into the same version of
 * the directory. */
enum { SYNC_CATCH_UP_MAX_MS = 200 };

enum sync_step {
    SYNC_STEP_TRIAL, /* perform `trial_step` */
    SYNC_STEP_OPEN,  /* open the local copy and the watch */
    /* Run the reload command after the trial of a staged release (trial.h) has ended, ignoring
     * --min-interval. A single stop signal does not interrupt the command. */
    SYNC_STEP_RELOAD_AFTER_TRIAL,
    SYNC_STEP_EXIT,
    SYNC_STEP_RELOAD,
    SYNC_STEP_READ,   /* read watch events, up to the next consistent state of the keys */
    SYNC_STEP_PRUNE,  /* remove old versions */
    SYNC_STEP_UPDATE, /* if the keys have changed, build a new version and make it live */
    SYNC_STEP_AUDIT,  /* run the health command, or check the files for local edits */
    SYNC_STEP_WAIT,   /* wait for an event, or until sync_rules_wake_ms */
};

/* The times from `open_ms` to `trial_ms` say when each kind of work is due, and are SYNC_NEVER for
 * work that is not scheduled. */
struct sync_facts {
    uint64_t now_ms;
    enum sync_step last_step;
    bool is_stopping;
    uint64_t open_ms, update_ms, reload_ms, audit_ms, prune_ms, trial_ms;
    uint64_t rest_end_ms; /* when the pause of --min-interval ends */
    bool is_changed;      /* the keys differ from those that the live version was built from */
    /* True if the scheduled update is a retry after a failure with the current keys. Also true if
     * it is the deferred offline render, which renders the stored keys in case the cluster sends
     * nothing after the local copy is opened. */
    bool has_update_failed;
    bool has_reload_failed; /* a reload has failed for the live version */
    bool has_trial_ended;   /* a trial has ended, and no reload was attempted since */
    /* True if updates must wait for the health command, because earlier updates have postponed that
     * command for too long (see audit_rules_holds_states). */
    bool is_health_starved;
    bool trial_allows_update, has_new_plan;
    enum trial_step trial_step;
};

enum sync_step sync_rules_next(const struct sync_facts *facts);

/* Returns the time at which SYNC_STEP_WAIT must end, or SYNC_NEVER. */
uint64_t sync_rules_wake_ms(const struct sync_facts *facts);

/* Returns true if the health command of SYNC_STEP_AUDIT must be interrupted, so that neither a
 * rollback nor a release waits for a service that hangs. */
bool sync_rules_interrupts(const struct sync_facts *facts);

#endif
