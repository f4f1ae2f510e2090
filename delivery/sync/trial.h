/* trial.h - lets this machine take part in a staged release, by trying the new version of the files
 * (the candidate) before the release is promoted.
 *
 * This module watches the key that holds the release plan, performs the steps that trial_rules.h
 * decides on, and reports the results under the machine's consumer name plus ".release". */
#ifndef DELIVERY_SYNC_TRIAL_H
#define DELIVERY_SYNC_TRIAL_H

#include "delivery/sync/directory.h"
#include "delivery/sync/sync_status.h"
#include "delivery/release/trial_rules.h"
#include "delivery/format/release_plan.h"

enum { TRIAL_CONSUMER_MAX = RELEASE_NAME_SIZE - sizeof RELEASE_CONSUMER_SUFFIX };

/* The pointers are borrowed, and must stay valid until the trial is closed. */
struct trial_options {
    struct ca *ca;
    const struct ca_watch_options *watch; /* options of the watch on the prefix */
    struct local_copy *copy;              /* the local copy of the keys, which may be closed */
    /* NULL with --sqlite. If the directory has no health command, this machine takes part in no
     * release, and only reverts a trial that an earlier process left unfinished. */
    struct directory *directory;
    uint64_t interval_ms;
};

/* The release plan as of a CA_WATCH_SYNCED event. */
struct trial_event {
    struct trial_plan plan;
    uint64_t history;
    bool is_stale;
};

struct trial {
    struct trial_options options;
    struct trial_rules rules;
    struct ca_watch *watch;
    uint64_t open_ms; /* when to open the watch on the plan, if `watch` is NULL */
    bool has_warned;  /* `sync` has already warned that it cannot watch the plan */
    /* `staged` is the release plan as of the last change event. It is copied to `plan` at each
     * CA_WATCH_SYNCED event. */
    struct release_plan staged, plan;
    uint64_t staged_change; /* the change that wrote `staged`; 0 if there is no plan */
    bool is_readable;
    struct release_place place;
    struct trial_event last;
    bool is_last_new;     /* `last` has not been passed to trial_rules_see yet */
    bool has_new_plan;    /* the plan has changed since the last call of trial_rules_see */
    enum trial_step step; /* the step being performed, or STEP_WAIT */
    bool has_succeeded;   /* the last step has succeeded */
    /* True if the last step tested the health of the service. `has_succeeded` is then the result of
     * that test. */
    bool shows_health;
    bool has_answered;      /* a report was made on the current watch */
    struct failure trouble; /* the last `update_error` or `health_error` passed to trial_decide */
    struct failure failure; /* the error of the step that rules.failure refers to */
};

void trial_open(struct trial *trial, const struct trial_options *options);
void trial_close(struct trial *trial);

/* Handles all pending events of the watch on the release plan. */
void trial_read(struct trial *trial);

/* Receives updates of the release plan while a command runs. The newest plan is passed to
 * trial_rules_see, and acknowledged or rejected, only after the command has finished. */
void trial_poll(struct trial *trial);

/* Returns whether a candidate is live, and its status according to the newest plan. Never returns
 * SYNC_RELEASE_REVERTED. */
enum sync_release trial_release(const struct trial *trial);

/* Returns the step that is due, or STEP_WAIT. The caller may postpone the step and call this
 * function again later. */
enum trial_step trial_decide(struct trial *trial, const struct trial_facts *facts);

/* Performs the step that trial_decide has just returned. `id` is the change id that the local copy
 * has reached. After STEP_KEEP and STEP_REVERT, the caller must reload the service if necessary,
 * and update the directory. */
void trial_perform(struct trial *trial, enum trial_step step, uint64_t id);

/* Call this before the process exits. Waits up to `wait_ms` until the cluster has stored the last
 * report. With `signs_off`, removes the consumer name instead, unless that report is a failure. */
void trial_flush(struct trial *trial, bool signs_off, uint32_t wait_ms);

#endif
