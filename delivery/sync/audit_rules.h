/* audit_rules.h - PURE: schedules the audits of `sync`, which run the health command and check the
 * synced files for local edits. It also limits how often changed results are reported.
 *
 * The caller calls audit_rules_see whenever the facts may have changed, performs the step that
 * audit_rules_next returns, and passes the result back. audit.h performs the steps. */
#ifndef DELIVERY_SYNC_AUDIT_RULES_H
#define DELIVERY_SYNC_AUDIT_RULES_H

#include "delivery/sync/edits.h"

enum {
    AUDIT_SETTLE_MAX_MS = 5000, /* longest delay from a reload to the first health check */
    AUDIT_RETRY_MS = 1000,
    /* The interval between the health checks of an unhealthy machine when audits are off. */
    AUDIT_RECOVERY_MS = 15000,
    /* The minimum interval between reports of a result that keeps changing. */
    AUDIT_REPORT_MS = 60000,
    /* This many reports of edits may be sent without waiting for AUDIT_REPORT_MS. */
    AUDIT_EDIT_BURST = 4,
    /* The pause between checks for edits is at least this multiple of a check's CPU time, so that
     * the checks take at most 0.5 % of the time. */
    AUDIT_COST_FACTOR = 200,
    /* If updates of the files have postponed the health command more than AUDIT_STARVED_COUNT times
     * and for at least AUDIT_STARVED_MS, further updates wait up to AUDIT_HOLD_MS so that the
     * command can run. */
    AUDIT_STARVED_COUNT = 3,
    AUDIT_STARVED_MS = 30000,
    AUDIT_HOLD_MS = 15000,
};

/* These values are stored on disk. */
enum health_state {
    HEALTH_UNKNOWN,
    HEALTH_PASSED,
    HEALTH_CHANGED, /* the health command has passed, but not since the last change */
    HEALTH_FAILED,
    HEALTH_REGRESSED, /* the command passed before a change, and has failed ever since */
};

struct health {
    enum health_state state;
    /* Describes the first failure since the files last changed or the health command last
     * passed. */
    char reason[204];
};

struct audit_options {
    bool has_health;
    uint64_t health_interval_ms;
    uint64_t interval_ms; /* time between periodic audits; 0 turns them off */
};

struct audit_facts {
    uint64_t now_ms;
    uint64_t version; /* identifies the live version of the files, or 0 if there is none */
    bool is_loaded;   /* the live version needs no reload */
    /* The machine is trying a staged release. The trial (trial_rules.h) runs the health command, so
     * the audit does not. */
    bool is_in_trial;
    struct edits edits;
};

enum audit_step { AUDIT_WAIT, AUDIT_HEALTH, AUDIT_FILES };

struct audit_rules {
    struct audit_options options;
    struct audit_facts facts;
    struct health health;
    /* `shown_health` and `shown_edits` are the results to report to the cluster. They can lag
     * behind the actual results, because `health_report_ms` and `edits_report_ms` limit how often
     * they are updated. */
    struct health shown_health;
    struct edits shown_edits;
    uint64_t health_report_ms, edits_report_ms;
    /* True while the service's health has yet to be determined after `sync` has started or the
     * files have changed. */
    bool is_verifying;
    uint64_t loaded_ms, health_ms, files_ms;
    uint64_t files_cost_us;
    uint64_t waiting_since_ms, postponed, hold_end_ms;
};

/* `stored` is the health that an earlier process saved on disk. */
void audit_rules_open(struct audit_rules *rules, const struct audit_options *options,
                      const struct health *stored, const struct audit_facts *facts);

void audit_rules_see(struct audit_rules *rules, const struct audit_facts *facts);

enum audit_step audit_rules_next(const struct audit_rules *rules);

/* Returns the time at which audit_rules_next will have a step, or UINT64_MAX for never. */
uint64_t audit_rules_due_ms(const struct audit_rules *rules);

/* `failure` is NULL if the health command has passed. */
void audit_rules_finish_health(struct audit_rules *rules, const char *failure, uint64_t now_ms);
void audit_rules_cancel_health(struct audit_rules *rules, uint64_t now_ms);
void audit_rules_finish_files(struct audit_rules *rules, uint64_t cost_us, uint64_t now_ms);

/* Call this after an update that has delayed the health command but has not switched versions. */
void audit_rules_note_delay(struct audit_rules *rules, uint64_t now_ms);

/* Records the result of a health check during a trial, or during the readiness check before the
 * trial. A failure is not reported, because the machine then reverts to its previous version. */
void audit_rules_note_trial(struct audit_rules *rules, bool has_passed, uint64_t now_ms);

/* Returns true if updates should wait for the health command, because earlier updates have
 * postponed it for too long. */
bool audit_rules_holds_states(const struct audit_rules *rules, uint64_t now_ms);

#endif
