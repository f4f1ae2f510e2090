#include "delivery/release/release_drive.h"

#include "client/private.h"
#include "common/clock.h"
#include "delivery/release/release_log.h"
#include "delivery/rollout/presence_survey.h"

#include <stdio.h>

enum {
    PAUSE_MIN_MS = 10,
    PAUSE_MAX_MS = 1000,
    PAUSE_PER_ROW_US = 10,
    OUTAGE_MAX_MS = 120000,
    HISTORY_ROWS = 200,
    PRESENCE_REFRESH_MS = 10000
};

/* ---- the facts ------------------------------------------------------------------------------- */

/* Finds out how this publisher's release ended, by searching the past values of the plan's key.
 * This is needed because the next release may overwrite the plan before this publisher has read the
 * final version. */
static void recall_end(struct release_driver *driver)
{
    struct release *seen = &driver->seen;
    const char *id = driver->run->plan.id;
    SCOPED(release_plan) plan = {0};
    char key[RELEASE_KEY_SIZE];
    struct ca_page *page = NULL;
    release_plan_key(driver->promotion.target->prefix, key);
    const struct ca_history query = {.key = key, .limit = HISTORY_ROWS, .bytes = MiB(4)};
    if (ca_history(driver->promotion.target->ca, &query, &page) != CA_OK)
        return;
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        if (!release_plan_decode(&plan, SPAN_OF(row->data)) || strcmp(plan.id, id) != 0)
            continue;
        seen->has_plan = !release_plan_is_open(&plan, plan.history);
        release_plan_copy(&seen->plan, &plan);
        break;
    }
    ca_page_close(page);
}

static void survey_presence(struct release_driver *driver)
{
    if (driver->surveyed_ms != 0 && clock_now_ms() < driver->surveyed_ms + PRESENCE_REFRESH_MS)
        return;
    presence_map_close(&driver->presence);
    presence_survey(&driver->presence, driver->promotion.target->ca, NULL,
                    "*" RELEASE_CONSUMER_SUFFIX);
    driver->surveyed_ms = clock_now_ms();
}

/* Marks the machines that the cluster no longer hears from as silent. While the publisher is asking
 * which machines are ready, also marks a machine as failed if several processes share its name.
 * This leaves the machine out of the release, because one process's answer would hide the failures
 * of the other processes. */
static void apply_presence(struct release_driver *driver, const struct release_plan *plan)
{
    const struct presence_map *presence = &driver->presence;
    survey_presence(driver);
    release_apply_presence(&driver->seen, presence, clock_now_ms() - driver->surveyed_ms);
    for (size_t i = 0; i < driver->seen.report_count; i++) {
        struct release_report *report = &driver->seen.reports[i];
        char name[RELEASE_NAME_SIZE + sizeof RELEASE_CONSUMER_SUFFIX];
        snprintf(name, sizeof name, "%s" RELEASE_CONSUMER_SUFFIX, report->name);
        if (presence_map_find(presence, name).processes < 2 ||
            !release_rules_is_called(plan, report->name))
            continue;
        report->state = ROLLOUT_FAILED;
        report->answers = 0;
        report->failure = "several processes run under this name; give each its own --consumer";
    }
}

static enum ca_code read_answers(struct release_driver *driver, const struct release_plan *plan,
                                 uint64_t change)
{
    const struct publication *target = driver->promotion.target;
    enum ca_code code =
        release_read_answers(&driver->seen, target->ca, target->prefix, plan->id, change);
    if (code == CA_OK)
        apply_presence(driver, plan);
    return code;
}

/* Returns true if the stored plan's machine lists must be read. The lists are not needed if this
 * publisher wrote the plan itself, or if the release ended before this publisher took part in
 * it. */
static bool needs_machines(const struct release_driver *driver)
{
    const struct release *seen = &driver->seen;
    return seen->change != driver->run->change &&
           (release_is_open(seen) || driver->run->has_joined);
}

static enum ca_code read_facts(struct release_driver *driver, struct release_facts *facts)
{
    const struct release_run *run = driver->run;
    struct release *seen = &driver->seen;
    struct ca *ca = driver->promotion.target->ca;
    const char *prefix = driver->promotion.target->prefix;
    uint64_t now_ms = clock_now_ms();
    enum ca_code reports_code =
        run->change != 0 ? read_answers(driver, &run->plan, run->change) : CA_OK;
    if (reports_code != CA_OK && error_is_temporary(ca_last_error(ca)))
        return reports_code;
    enum ca_code code = release_read(seen, ca, prefix);
    if (code != CA_OK)
        return code;
    /* If reading the reports failed, try once more. After a restore, ignore the failure instead:
     * the request named a change id that may no longer exist. */
    if (reports_code != CA_OK && seen->history == run->plan.history)
        return release_read_reports(seen, ca, prefix, run->change) == CA_OK ? CA_AGAIN
                                                                            : reports_code;
    if (run->has_joined && (!seen->has_plan || strcmp(seen->plan.id, run->plan.id) != 0))
        recall_end(driver);
    else if (needs_machines(driver))
        code = release_read_machines(seen, ca, prefix);
    if (code != CA_OK)
        return code;
    *facts = (struct release_facts){.now_ms = now_ms,
                                    .reports = seen->reports,
                                    .report_count = seen->report_count,
                                    .signed_off_count = seen->signed_off_count,
                                    .reports_change = run->change,
                                    .history = seen->history,
                                    .plan = seen->has_plan ? &seen->plan : NULL,
                                    .plan_change = seen->change,
                                    .changed_key = driver->promotion.changed_key};
    const struct release_plan *subject = release_rules_subject(run, facts->plan, facts->history);
    if (subject == NULL || !release_plan_is_open(subject, facts->history))
        return CA_OK;
    if (run->change == 0 && (run->has_joined || subject == facts->plan))
        code = release_read_body(ca, prefix, subject, ca_get_key, NULL, NULL,
                                 &facts->is_body_complete);
    return code != CA_OK ? code
                         : release_promotion_check(&driver->promotion, subject, seen->head,
                                                   &facts->has_prefix_changed);
}

/* ---- the steps ------------------------------------------------------------------------------- */

/* Pauses before the next poll. The pause grows with the time since `since_ms` and with the number
 * of machines, so that polling puts little load on the node, even during a long stage or with a
 * large fleet. */
static void pause_since(const struct release_driver *driver, uint64_t since_ms)
{
    uint64_t now_ms = clock_now_ms();
    uint64_t age_ms = since_ms != 0 ? now_ms - since_ms : PAUSE_MAX_MS;
    uint64_t rows = max_u64(driver->seen.consumers.all.count, driver->seen.plan.machine_count);
    uint64_t until_ms = now_ms + max_u64(min_u64(PAUSE_MIN_MS + age_ms / 10, PAUSE_MAX_MS),
                                         rows * PAUSE_PER_ROW_US / 1000);
    for (; now_ms < until_ms; now_ms = clock_now_ms())
        ca_poll(driver->promotion.target->ca, (uint32_t)(until_ms - now_ms));
}

static void pause_briefly(const struct release_driver *driver)
{
    pause_since(driver, driver->run->since_ms);
}

static void notify(const struct release_driver *driver, enum release_event_kind kind)
{
    release_promotion_notify(&driver->promotion, (struct release_event){.kind = kind});
}

static enum release_drive_end fail(struct release_driver *driver, enum release_drive_end end,
                                   const struct ca_error *error)
{
    driver->error = *error;
    return end;
}

static bool may_retry(const struct release_driver *driver, const struct ca_error *error)
{
    return driver->run->has_joined && error->code != CA_OPEN && error_is_temporary(error) &&
           clock_now_ms() < driver->reached_ms + OUTAGE_MAX_MS;
}

static void write_slices(struct release_driver *driver, struct ca_result *result)
{
    const struct publication *target = driver->promotion.target;
    uint64_t plan_change = driver->action.plan_change;
    SCOPED(prefix_changes_walk) walk = {0};
    SCOPED(release_encoder) encoder = {0};
    struct release_slice slice;
    struct change change;
    release_delete_body(target->ca, target->prefix, plan_change, result);
    for (bool is_last = false; !is_last && result->error.code == CA_OK;) {
        is_last = !prefix_changes_next(&target->batch.changes, &walk, &change);
        if (!is_last)
            release_encoder_add(&encoder, &change);
        while (result->error.code == CA_OK && release_encoder_next(&encoder, is_last, &slice)) {
            release_promotion_notify(&driver->promotion,
                                     (struct release_event){.kind = RELEASE_EVENT_SLICES,
                                                            .done = slice.number,
                                                            .total = driver->run->plan.slices});
            release_put_slice(target->ca, target->prefix, plan_change, &slice, result);
        }
    }
    driver->promotion.is_body_lost = walk.error != 0;
}

static struct release_event count_returns(const struct release_driver *driver)
{
    struct release_event event = {.kind = RELEASE_EVENT_REVERTING};
    for (size_t i = 0; i < driver->seen.report_count; i++) {
        const struct release_report *report = &driver->seen.reports[i];
        enum release_return where = release_rules_return(&driver->aborted, report->name, report);
        event.done += where == RELEASE_RETURN_HEALTHY || where == RELEASE_RETURN_UNHEALTHY;
        event.total += where != RELEASE_RETURN_NEEDLESS && where != RELEASE_RETURN_UNKNOWN;
    }
    return event;
}

/* Waits for the machines to revert after an abort. The release is already aborted, so an error only
 * ends the wait. */
static void await_revert(struct release_driver *driver, const struct release_plan *plan,
                         uint64_t change)
{
    uint64_t since_ms = clock_now_ms();
    release_plan_copy(&driver->aborted, plan);
    if (plan->stage == 0)
        return;
    while (read_answers(driver, plan, change) == CA_OK) {
        struct release_event event = count_returns(driver);
        if (event.done == event.total || clock_now_ms() >= since_ms + plan->wait_s * 1000)
            break;
        release_promotion_notify(&driver->promotion, event);
        pause_since(driver, since_ms);
    }
    notify(driver, RELEASE_EVENT_REVERTED);
}

static void record(struct release_driver *driver, uint64_t change)
{
    const struct release_plan *plan = &driver->action.plan;
    const struct publication *target = driver->promotion.target;
    struct release_run *run = driver->run;
    struct ca_result ignored; /* on failure, the next release deletes the leftover keys */
    notify(driver, RELEASE_EVENT_STEP);
    release_rules_done(run, &driver->action, change, clock_now_ms());
    driver->has_promoted = driver->action.step == RELEASE_STEP_PROMOTE;
    if (!release_plan_is_open(plan, plan->history))
        release_delete_body(target->ca, target->prefix, change, &ignored);
    if (plan->state == RELEASE_STATE_ABORTED && plan->is_large)
        release_delete_claim(target->ca, target->prefix, change, &ignored);
    if (driver->action.step == RELEASE_STEP_SUPERSEDE)
        await_revert(driver, plan, change);
}

/* Aborts the release because its changes could not be stored, or could not be written to the
 * prefix. The machines would otherwise keep trying a change that can never be promoted. */
static enum release_drive_end reject(struct release_driver *driver, const char *reason)
{
    const struct publication *target = driver->promotion.target;
    struct ca_result result;
    release_rules_reject(driver->run, reason, &driver->action);
    if (release_put_plan(target->ca, target->prefix, &driver->action, &result) == CA_OK)
        record(driver, result.last_id);
    return result.error.code == CA_OK || result.error.code == CA_CONFLICT
               ? RELEASE_DRIVE_CONTINUES
               : fail(driver, RELEASE_DRIVE_GAVE_UP, &result.error);
}

static enum release_drive_end perform(struct release_driver *driver)
{
    struct publication *target = driver->promotion.target;
    const struct release_action *action = &driver->action;
    struct prefix_outcome outcome = {0};
    const struct ca_error *error = &outcome.result.error;
    if (!driver->run->has_joined && !driver->run->is_empty)
        release_promotion_rehearse(&driver->promotion,
                                   action->step == RELEASE_STEP_SUPERSEDE ? &driver->run->plan
                                                                          : &action->plan,
                                   &outcome.result);
    if (error->code != CA_OK)
        return fail(driver, RELEASE_DRIVE_UNSTARTED, error);
    outcome = (struct prefix_outcome){0};
    if (action->step == RELEASE_STEP_WRITE_PLAN || action->step == RELEASE_STEP_SUPERSEDE)
        release_put_plan(target->ca, target->prefix, action, &outcome.result);
    else if (action->step == RELEASE_STEP_WRITE_BODY)
        write_slices(driver, &outcome.result);
    else
        release_promotion_write(&driver->promotion, action, &outcome);
    target->put_count = outcome.put_count;
    if (driver->promotion.is_body_lost) {
        driver->promotion.is_body_lost = false;
        return reject(driver, "the stored changes are incomplete");
    }
    if (error->code == CA_OK) {
        /* In a promotion of several puts, the plan is not the last change written, so its change id
         * must be read back. */
        bool is_marked = action->step == RELEASE_STEP_PROMOTE && outcome.put_count > 1 &&
                         release_read(&driver->seen, target->ca, target->prefix) == CA_OK &&
                         strcmp(driver->seen.plan.id, action->plan.id) == 0;
        record(driver, is_marked ? driver->seen.change : outcome.result.last_id);
        return RELEASE_DRIVE_CONTINUES;
    }
    if (outcome.has_begun)
        return fail(driver, RELEASE_DRIVE_UNFINISHED, error);
    if (error->code == CA_CONFLICT || may_retry(driver, error)) {
        pause_briefly(driver);
        return RELEASE_DRIVE_CONTINUES;
    }
    bool is_rejected = error->code == CA_REFUSED || error->code == CA_USAGE;
    return is_rejected && driver->run->change != 0 ? reject(driver, error->detail)
                                                   : fail(driver, RELEASE_DRIVE_GAVE_UP, error);
}

/* ---- the end --------------------------------------------------------------------------------- */

/* Checks that the changes of an already promoted release are still in effect, so that a job that is
 * rerun after a rollback does not report success. */
static enum release_drive_end confirm_effect(struct release_driver *driver)
{
    const struct publication *target = driver->promotion.target;
    bool is_in_effect;
    if (release_log_is_in_effect(target->ca, target->prefix, &driver->run->plan,
                                 driver->seen.change, &is_in_effect) != CA_OK)
        return fail(driver, RELEASE_DRIVE_UNCONFIRMED, ca_last_error(target->ca));
    return is_in_effect ? RELEASE_DRIVE_CONCLUDED : RELEASE_DRIVE_REPLACED;
}

/* Waits for another publisher's promotion, and completes it if necessary. If the release was
 * already promoted at our first read, an incomplete promotion is taken over immediately, without
 * waiting. */
static enum release_drive_end finish_promotion(struct release_driver *driver)
{
    struct publication *target = driver->promotion.target;
    struct prefix_outcome outcome;
    struct ca_result ignored;
    release_promotion_finish(&driver->promotion, &driver->run->plan,
                             driver->rounds > 1 ? RELEASE_PROMOTION_PATIENCE_MS : 0, &outcome);
    if (outcome.result.error.code != CA_OK || driver->promotion.is_body_lost)
        return fail(driver,
                    driver->run->plan.is_large ? RELEASE_DRIVE_UNFINISHED
                                               : RELEASE_DRIVE_UNCONFIRMED,
                    &outcome.result.error);
    target->put_count = outcome.put_count;
    if (outcome.put_count > 0)
        release_delete_body(target->ca, target->prefix, driver->seen.change, &ignored);
    else if (driver->rounds == 1)
        return confirm_effect(driver);
    return RELEASE_DRIVE_CONCLUDED;
}

static enum release_drive_end conclude(struct release_driver *driver)
{
    const struct publication *target = driver->promotion.target;
    struct ca_result ignored;
    if (driver->action.outcome == RELEASE_OUTCOME_ABORTED && driver->run->change != 0)
        await_revert(driver, &driver->run->plan, max_u64(driver->run->change, driver->seen.change));
    notify(driver, RELEASE_EVENT_STOP);
    if (driver->action.outcome == RELEASE_OUTCOME_PROMOTED && !driver->has_promoted)
        return finish_promotion(driver);
    if (driver->action.outcome == RELEASE_OUTCOME_EXPIRED)
        release_delete_body(target->ca, target->prefix, 0, &ignored);
    return RELEASE_DRIVE_CONCLUDED;
}

enum release_drive_end release_drive(struct release_driver *driver)
{
    struct release_run *run = driver->run;
    struct ca *ca = driver->promotion.target->ca;
    for (enum release_drive_end end = RELEASE_DRIVE_CONTINUES;;) {
        struct release_facts facts = {0};
        /* If this publisher's own last write ended the release, skip the read: whatever the cluster
         * stores by now cannot change the result. */
        bool is_over = run->change != 0 && !release_plan_is_open(&run->plan, run->plan.history);
        enum ca_code code = is_over ? CA_OK : read_facts(driver, &facts);
        if (code == CA_AGAIN || (code != CA_OK && may_retry(driver, ca_last_error(ca)))) {
            pause_briefly(driver);
            continue;
        }
        if (code != CA_OK)
            return fail(driver, RELEASE_DRIVE_GAVE_UP, ca_last_error(ca));
        driver->reached_ms = clock_now_ms();
        driver->rounds++;
        release_rules_next(run, &facts, &driver->action);
        if (driver->action.step == RELEASE_STEP_STOP)
            return conclude(driver);
        if (driver->action.step == RELEASE_STEP_WAIT) {
            if (facts.plan_change == run->change)
                notify(driver, RELEASE_EVENT_WAIT);
            pause_briefly(driver);
        } else {
            end = perform(driver);
        }
        if (end != RELEASE_DRIVE_CONTINUES)
            return end;
    }
}

void release_driver_close(struct release_driver *driver)
{
    presence_map_close(&driver->presence);
    release_close(&driver->seen);
    release_plan_close(&driver->action.plan);
    release_plan_close(&driver->aborted);
}
