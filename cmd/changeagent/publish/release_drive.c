#include "cmd/changeagent/publish/release_drive.h"

#include "client/private.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/publish/print_release.h"
#include "cmd/changeagent/publish/release_promotion.h"
#include "client/program/stop_signal.h"
#include "common/clock.h"

enum { PAUSE_MIN_MS = 10, PAUSE_MAX_MS = 1000, OUTAGE_MAX_MS = 120000, HISTORY_ROWS = 200 };
enum { EXPLAIN_AFTER_MS = RELEASE_QUIET_MS + 1000 }; /* a call that succeeds has usually ended */

struct driver {
    struct prefix_plan *target;
    struct release_run *run;
    struct release seen;
    struct release_action action;
    struct release_promotion promotion;
    struct progress progress;
    uint64_t reached_ms; /* when the facts were last read */
    uint32_t rounds;     /* how often */
    bool has_promoted, has_explained_call;
    uint32_t put_count; /* of the promotion */
};

static void driver_close(struct driver *driver)
{
    progress_wipe(&driver->progress);
    release_close(&driver->seen);
    release_plan_close(&driver->action.plan);
}

/* ---- the facts ------------------------------------------------------------------------------- */

/* The next release may replace the plan before a waiting publisher has seen how its own has ended.
 */
static void recall_end(struct driver *driver)
{
    struct release *seen = &driver->seen;
    const char *id = driver->run->plan.id;
    SCOPED(release_plan) plan = {0};
    char key[RELEASE_KEY_SIZE];
    struct ca_page *page = NULL;
    release_plan_key(driver->target->prefix, key);
    const struct ca_history query = {.key = key, .limit = HISTORY_ROWS, .bytes = MiB(4)};
    if (ca_history(driver->target->ca, &query, &page) != CA_OK)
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

static enum ca_code read_facts(struct driver *driver, struct release_facts *facts)
{
    const struct release_run *run = driver->run;
    struct release *seen = &driver->seen;
    struct ca *ca = driver->target->ca;
    const char *prefix = driver->target->prefix;
    uint64_t now_ms = clock_now_ms();
    enum ca_code reports_code =
        run->change != 0 ? release_read_reports(seen, ca, prefix, run->change) : CA_OK;
    if (reports_code != CA_OK && error_is_temporary(ca_last_error(ca)))
        return reports_code;
    enum ca_code code = release_read(seen, ca, prefix);
    if (code != CA_OK)
        return code;
    /* After a restore, the change that the reports were read for may not exist. */
    if (reports_code != CA_OK && seen->history == run->plan.history)
        return release_read_reports(seen, ca, prefix, run->change) == CA_OK ? CA_AGAIN
                                                                            : reports_code;
    if (run->has_joined && (!seen->has_plan || strcmp(seen->plan.id, run->plan.id) != 0))
        recall_end(driver);
    *facts = (struct release_facts){.now_ms = now_ms,
                                    .reports = seen->reports,
                                    .report_count = seen->report_count,
                                    .reports_change = run->change,
                                    .history = seen->history,
                                    .plan = seen->has_plan ? &seen->plan : NULL,
                                    .plan_change = seen->change};
    const struct release_plan *subject = release_rules_subject(run, facts->plan, facts->history);
    if (subject == NULL || !release_plan_is_open(subject, facts->history))
        return CA_OK;
    if (!run->has_joined && subject == facts->plan)
        code = release_read_body(ca, prefix, subject, NULL, NULL, &facts->is_body_complete);
    return code != CA_OK ? code
                         : release_promotion_check(&driver->promotion, subject, seen->head,
                                                   &facts->has_prefix_changed);
}

/* ---- the steps ------------------------------------------------------------------------------- */

/* Pauses grow with the age of the stage, so that a long bake costs the node little. */
static void pause_briefly(const struct driver *driver)
{
    uint64_t now_ms = clock_now_ms();
    uint64_t age_ms = driver->run->since_ms != 0 ? now_ms - driver->run->since_ms : PAUSE_MAX_MS;
    uint64_t until_ms = now_ms + min_u64(PAUSE_MIN_MS + age_ms / 10, PAUSE_MAX_MS);
    for (; now_ms < until_ms; now_ms = clock_now_ms())
        ca_poll(driver->target->ca, (uint32_t)(until_ms - now_ms));
}

static void show_progress(struct driver *driver)
{
    const struct release_run *run = driver->run;
    if (run->plan.state == RELEASE_CALLING && !driver->has_explained_call &&
        clock_now_ms() >= run->since_ms + EXPLAIN_AFTER_MS) {
        progress_wipe(&driver->progress);
        print_release_call(&run->plan, &driver->seen);
        driver->has_explained_call = true;
    }
    print_release_progress(&driver->progress, &run->plan, &driver->seen);
}

static int give_up(const struct driver *driver, const struct ca_error *error)
{
    int exit = args_fail(error);
    if (driver->run->has_joined || error->code == CA_OPEN)
        print_stderr("release: %s may still be open; see: changeagent release status %s",
                     driver->run->plan.id, driver->target->prefix);
    return exit;
}

static bool may_retry(const struct driver *driver, const struct ca_error *error)
{
    return driver->run->has_joined && error->code != CA_OPEN && error_is_temporary(error) &&
           clock_now_ms() < driver->reached_ms + OUTAGE_MAX_MS;
}

static void write_slices(struct driver *driver, struct ca_result *result)
{
    const struct prefix_plan *target = driver->target;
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
            progress_show(&driver->progress, slice.number, driver->run->plan.slices, "slices");
            release_put_slice(target->ca, target->prefix, plan_change, &slice, result);
        }
    }
    driver->promotion.is_body_lost = walk.error != 0;
}

/* The release outlives its publisher, so that a CI job can be repeated. */
static void advise_at_stop(const struct driver *driver)
{
    const struct release_plan *plan = &driver->run->plan;
    const char *prefix = driver->target->prefix;
    char text[STOP_SIGNAL_MESSAGE_SIZE];
    snprintf(text, sizeof text,
             "\nrelease: interrupted; machines keep trying %s until it expires, or until you run "
             "changeagent release resume %s or changeagent release abort %s\n",
             plan->id, prefix, prefix);
    stop_signal_set_message(release_plan_is_open(plan, plan->history) ? text : "");
}

static void record(struct driver *driver, uint64_t change)
{
    const struct prefix_plan *target = driver->target;
    struct release_run *run = driver->run;
    const struct release_plan *next = &driver->action.plan;
    struct ca_result ignored; /* the next release deletes what remains */
    progress_wipe(&driver->progress);
    if (driver->action.step != RELEASE_WRITE_BODY)
        print_release_step(run->change != 0 ? &run->plan : NULL, next, &driver->seen);
    release_rules_done(run, &driver->action, change, clock_now_ms());
    driver->has_promoted = driver->action.step == RELEASE_PROMOTE;
    if (!release_plan_is_open(&run->plan, run->plan.history))
        release_delete_body(target->ca, target->prefix, change, &ignored);
    if (run->plan.state == RELEASE_ABORTED && run->plan.is_large)
        release_delete_claim(target->ca, target->prefix, change, &ignored);
    advise_at_stop(driver);
}

/* The machines would otherwise keep trying a change that can never be promoted. */
static int reject(struct driver *driver, const char *reason)
{
    const struct prefix_plan *target = driver->target;
    struct ca_result result;
    release_rules_reject(driver->run, reason, &driver->action);
    if (release_put_plan(target->ca, target->prefix, &driver->action, &result) == CA_OK)
        record(driver, result.last_id);
    return result.error.code == CA_OK || result.error.code == CA_CONFLICT
               ? EXIT_OK
               : give_up(driver, &result.error);
}

static int report_unfinished(const struct driver *driver, const struct ca_error *error)
{
    const char *prefix = driver->target->prefix;
    int exit = error->code != CA_OK ? args_fail(error) : EXIT_REFUSED;
    print_stderr("release: %s is promoted, but %s is incomplete, and its consumers wait; to finish "
                 "it, run %s %s",
                 driver->run->plan.id, prefix,
                 driver->promotion.is_body_lost ? "publish --large without --stages for"
                                                : "changeagent release resume",
                 prefix);
    return exit;
}

static int rehearse(const struct driver *driver)
{
    struct ca_result result;
    release_promotion_rehearse(&driver->promotion, &driver->action.plan, &result);
    if (result.error.code == CA_OK)
        return EXIT_OK;
    int exit = args_fail(&result.error);
    print_stderr("publish: no release was started, because the rehearsal of its promotion failed%s",
                 strcmp(result.error.name, err_name(ERR_LIMIT)) == 0
                     ? "; it writes the changes and the plan in one put, unless you give --large"
                     : "");
    return exit == EXIT_USAGE ? EXIT_REFUSED : exit;
}

/* Returns EXIT_OK if the run continues. */
static int perform(struct driver *driver)
{
    const struct prefix_plan *target = driver->target;
    const struct release_action *action = &driver->action;
    struct prefix_outcome outcome = {0};
    const struct ca_error *error = &outcome.result.error;
    int exit = driver->run->has_joined ? EXIT_OK : rehearse(driver);
    if (exit != EXIT_OK)
        return exit;
    if (action->step == RELEASE_WRITE_PLAN)
        release_put_plan(target->ca, target->prefix, action, &outcome.result);
    else if (action->step == RELEASE_WRITE_BODY)
        write_slices(driver, &outcome.result);
    else
        release_promotion_write(&driver->promotion, action, &outcome);
    driver->put_count = outcome.put_count;
    if (driver->promotion.is_body_lost) {
        driver->promotion.is_body_lost = false;
        return reject(driver, "the stored changes are incomplete");
    }
    if (error->code == CA_OK) {
        /* Behind a marker, the plan is not the last change of the last put. */
        bool is_marked = action->step == RELEASE_PROMOTE && outcome.put_count > 1 &&
                         release_read(&driver->seen, target->ca, target->prefix) == CA_OK &&
                         strcmp(driver->seen.plan.id, action->plan.id) == 0;
        record(driver, is_marked ? driver->seen.change : outcome.result.last_id);
        return EXIT_OK;
    }
    if (outcome.has_begun)
        return report_unfinished(driver, error);
    if (error->code == CA_CONFLICT || may_retry(driver, error)) {
        pause_briefly(driver);
        return EXIT_OK;
    }
    bool is_rejected = error->code == CA_REFUSED || error->code == CA_USAGE;
    return is_rejected && driver->run->change != 0 ? reject(driver, error->detail)
                                                   : give_up(driver, error);
}

/* ---- the end --------------------------------------------------------------------------------- */

/* A release that was already promoted at the first look has no publisher to wait for. */
static int finish_promotion(struct driver *driver)
{
    const struct prefix_plan *target = driver->target;
    struct prefix_outcome outcome;
    struct ca_result ignored;
    release_promotion_finish(&driver->promotion, &driver->run->plan,
                             driver->rounds > 1 ? RELEASE_PROMOTION_PATIENCE_MS : 0, &outcome);
    if (outcome.result.error.code != CA_OK || driver->promotion.is_body_lost)
        return driver->run->plan.is_large ? report_unfinished(driver, &outcome.result.error)
                                          : args_fail(&outcome.result.error);
    driver->put_count = outcome.put_count;
    if (outcome.put_count > 0)
        release_delete_body(target->ca, target->prefix, driver->seen.change, &ignored);
    return EXIT_OK;
}

static int conclude(struct driver *driver)
{
    struct prefix_plan *target = driver->target;
    enum release_outcome outcome = driver->action.outcome;
    struct ca_result ignored;
    stop_signal_set_message("");
    progress_wipe(&driver->progress);
    int exit = outcome == RELEASE_IS_PROMOTED && !driver->has_promoted ? finish_promotion(driver)
                                                                       : EXIT_OK;
    if (exit != EXIT_OK)
        return exit;
    if (outcome == RELEASE_HAS_EXPIRED)
        release_delete_body(target->ca, target->prefix, 0, &ignored);
    target->put_count = driver->put_count;
    exit = print_release_result(
        target, outcome, outcome == RELEASE_IS_OTHER ? &driver->seen.plan : &driver->run->plan);
    return outcome == RELEASE_IS_PROMOTED ? prefix_plan_wait(target) : exit;
}

int release_drive(struct prefix_plan *target, struct release_run *run)
{
    SCOPED(driver) driver = {.target = target, .run = run, .promotion.target = target};
    for (int exit = EXIT_OK;;) {
        struct release_facts facts = {0};
        /* The run's own last write has ended the release, whatever the cluster holds by now. */
        bool is_over = run->change != 0 && !release_plan_is_open(&run->plan, run->plan.history);
        enum ca_code code = is_over ? CA_OK : read_facts(&driver, &facts);
        if (code == CA_AGAIN || (code != CA_OK && may_retry(&driver, ca_last_error(target->ca)))) {
            pause_briefly(&driver);
            continue;
        }
        if (code != CA_OK)
            return give_up(&driver, ca_last_error(target->ca));
        driver.reached_ms = clock_now_ms();
        driver.rounds++;
        release_rules_next(run, &facts, &driver.action);
        if (driver.action.step == RELEASE_STOP)
            return conclude(&driver);
        if (driver.action.step == RELEASE_WAIT) {
            if (facts.plan_change == run->change)
                show_progress(&driver);
            pause_briefly(&driver);
        } else {
            exit = perform(&driver);
        }
        if (exit != EXIT_OK)
            return exit;
    }
}
