#include "cmd/changeagent/publish/release_monitor.h"

#include "client/program/print_text.h"
#include "client/program/stop_signal.h"
#include "cmd/changeagent/publish/marker_hint.h"
#include "cmd/changeagent/publish/print_release.h"
#include "delivery/release/release_drive.h"
#include "common/clock.h"
#include "common/progress.h"

#include <inttypes.h>

enum { EXPLAIN_AFTER_MS = RELEASE_QUIET_MS + 1000 }; /* a call that succeeds has usually ended */

struct monitor {
    struct release_driver driver;
    struct progress step, changes;
    bool has_explained_call;
};

static void monitor_close(struct monitor *monitor)
{
    progress_wipe(&monitor->step);
    release_driver_close(&monitor->driver);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void print_machines_not_passed(const struct release_plan *plan,
                                      const struct release *answers, bool names_silent)
{
    for (size_t i = 0; i < answers->report_count; i++) {
        const struct release_report *report = &answers->reports[i];
        SCOPED(bytes) reason = {0};
        if (report->state == ROLLOUT_HAS || (report->state == ROLLOUT_BEHIND && !names_silent) ||
            (plan->stage > 0 && !release_plan_is_member(plan, report->name)))
            continue;
        print_escaped_append(&reason,
                             SPAN_TEXT(report->failure != NULL ? report->failure : "no answer"));
        print_stderr("release: %s %s: %.*s", report->name,
                     plan->stage == 0                  ? "is left out"
                     : report->state == ROLLOUT_FAILED ? "failed"
                                                       : "is silent",
                     (int)reason.size, (const char *)reason.data);
    }
}

static void print_members_gone(const struct release_plan *plan, const struct release *answers)
{
    for (size_t i = 0; i < plan->member_count; i++) {
        const struct release_member *member = &plan->members[i];
        bool is_gone = member->stage <= plan->stage;
        for (size_t slot = 0; is_gone && slot < answers->report_count; slot++)
            is_gone = strcmp(answers->reports[slot].name, member->name) != 0;
        if (is_gone)
            print_stderr("release: %s is silent: its consumer no longer exists", member->name);
    }
}

static bool adds_members(const struct release_plan *plan)
{
    for (size_t i = 0; i < plan->member_count; i++)
        if (plan->members[i].stage == plan->stage)
            return true;
    return false;
}

static void print_stage(const struct release_plan *plan)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    uint32_t count = release_plan_parse_stages(plan->stages, stages);
    struct span text = stages[plan->stage - 1].text;
    uint64_t members = release_rules_tally(plan, NULL, 0).total;
    print_stderr("release: stage %u of %u (%.*s): %" PRIu64 " %s, with a bake of %" PRIu64 " s%s",
                 plan->stage, count, (int)text.size, (const char *)text.data, members,
                 members == 1 ? "machine" : "machines", release_plan_bake_s(plan),
                 adds_members(plan) ? "" : "; this stage adds no machine");
}

/* Machines that are still baking when a release is cut short are not at fault. */
static void print_step(const struct release_plan *previous, const struct release_plan *next,
                       const struct release *answers)
{
    if (previous != NULL && next->cause != RELEASE_CAUSE_CHANGED &&
        next->cause != RELEASE_CAUSE_REJECTED)
        print_machines_not_passed(previous, answers, next->cause != RELEASE_CAUSE_FAILED);
    if (previous != NULL && next->cause == RELEASE_CAUSE_SILENT)
        print_members_gone(previous, answers);
    if (next->state == RELEASE_CALLING)
        print_stderr("release: %s is calling the machines", next->id);
    else if (next->state == RELEASE_RUNNING && next->stage > 0 && !next->has_passed)
        print_stage(next);
}

/* ---- events ---------------------------------------------------------------------------------- */

static void show_wait(struct monitor *monitor)
{
    const struct release_run *run = monitor->driver.run;
    const struct release_plan *plan = &run->plan;
    const struct release *answers = &monitor->driver.seen;
    struct release_tally tally = release_rules_tally(plan, answers->reports, answers->report_count);
    struct release_stage stages[RELEASE_STAGES_MAX];
    char what[64] = "machines are ready";
    if (plan->state == RELEASE_CALLING && !monitor->has_explained_call &&
        clock_now_ms() >= run->since_ms + EXPLAIN_AFTER_MS) {
        progress_wipe(&monitor->step);
        print_stderr("release: waiting up to %" PRIu64 " s for machines that run sync --health and "
                     "fit the stages; ready so far: %" PRIu64 ", expected: %" PRIu64,
                     plan->wait_s, tally.passed, max_u64(plan->expect, 1));
        monitor->has_explained_call = true;
    }
    if (plan->stage > 0)
        snprintf(what, sizeof what, "machines have passed stage %u of %u", plan->stage,
                 release_plan_parse_stages(plan->stages, stages));
    progress_show(&monitor->step, tally.passed, tally.total, what);
}

/* The release outlives its publisher, so that a CI job can be repeated. */
static void show_new_plan(const struct release_driver *driver)
{
    const struct release_plan *plan = &driver->action.plan;
    const char *prefix = driver->promotion.target->prefix;
    char text[STOP_SIGNAL_MESSAGE_SIZE];
    snprintf(text, sizeof text,
             "\nrelease: interrupted; machines keep trying %s until it expires, or until you run "
             "changeagent release resume %s or changeagent release abort %s\n",
             plan->id, prefix, prefix);
    stop_signal_set_message(release_plan_is_open(plan, plan->history) ? text : "");
    print_step(driver->run->change != 0 ? &driver->run->plan : NULL, plan, &driver->seen);
}

static void show_event(void *owner, const struct release_event *event)
{
    struct monitor *monitor = owner;
    switch (event->kind) {
    case RELEASE_EVENT_WAIT:
        show_wait(monitor);
        break;
    case RELEASE_EVENT_STEP:
        progress_wipe(&monitor->step);
        if (monitor->driver.action.step != RELEASE_WRITE_BODY)
            show_new_plan(&monitor->driver);
        break;
    case RELEASE_EVENT_STOP:
        stop_signal_set_message("");
        progress_wipe(&monitor->step);
        break;
    case RELEASE_EVENT_SLICES:
        progress_show(&monitor->step, event->done, event->total, "slices");
        break;
    case RELEASE_EVENT_LOCK:
        print_stderr("release: keeping %.*s, because it is a lock", (int)event->key.size,
                     (const char *)event->key.data);
        break;
    case RELEASE_EVENT_WRITE:
        marker_hint_begin(event->write, "release", "run changeagent release resume for it");
        break;
    case RELEASE_EVENT_CHANGES:
        progress_show(&monitor->changes, event->done, event->total, "changes");
        break;
    case RELEASE_EVENT_END:
        marker_hint_end();
        progress_wipe(&monitor->changes);
        break;
    }
}

/* ---- the end --------------------------------------------------------------------------------- */

static int report_failure(const struct release_driver *driver, enum release_drive_end end)
{
    const struct release_run *run = driver->run;
    const struct ca_error *error = &driver->error;
    const char *prefix = driver->promotion.target->prefix;
    int exit =
        end == RELEASE_DRIVE_UNFINISHED && error->code == CA_OK ? EXIT_REFUSED : args_fail(error);
    if (end == RELEASE_DRIVE_UNFINISHED)
        print_stderr("release: %s is promoted, but %s is incomplete, and its consumers wait; to "
                     "finish it, run %s %s",
                     run->plan.id, prefix,
                     driver->promotion.is_body_lost ? "publish --large without --stages for"
                                                    : "changeagent release resume",
                     prefix);
    if (end == RELEASE_DRIVE_GAVE_UP && (run->has_joined || error->code == CA_OPEN))
        print_stderr("release: %s may still be open; see: changeagent release status %s",
                     run->plan.id, prefix);
    if (end != RELEASE_DRIVE_UNSTARTED)
        return exit;
    print_stderr("publish: no release was started, because the rehearsal of its promotion failed%s",
                 strcmp(error->name, err_name(ERR_LIMIT)) == 0
                     ? "; it writes the changes and the plan in one put, unless you give --large"
                     : "");
    return exit == EXIT_USAGE ? EXIT_REFUSED : exit;
}

int release_monitor_run(struct prefix_command *command, struct release_run *run)
{
    SCOPED(monitor)
    monitor = {
        .driver = {
            .run = run,
            .promotion = {.target = command->target, .on_event = show_event, .owner = &monitor}}};
    enum release_drive_end end = release_drive(&monitor.driver);
    enum release_outcome outcome = monitor.driver.action.outcome;
    int exit = end == RELEASE_DRIVE_CONCLUDED ? EXIT_OK : report_failure(&monitor.driver, end);
    if (exit != EXIT_OK)
        return exit;
    exit = print_release_result(
        command, outcome, outcome == RELEASE_IS_OTHER ? &monitor.driver.seen.plan : &run->plan);
    return outcome == RELEASE_IS_PROMOTED ? prefix_command_wait(command) : exit;
}
