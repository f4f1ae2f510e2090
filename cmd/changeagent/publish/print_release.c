#include "cmd/changeagent/publish/print_release.h"

#include "cmd/changeagent/grid.h"
#include "client/program/print_text.h"
#include "common/time_text.h"

#include <inttypes.h>

static const int cause_exit_codes[] = {
    [RELEASE_CAUSE_NONE] = EXIT_REFUSED,       [RELEASE_CAUSE_REQUEST] = EXIT_REFUSED,
    [RELEASE_CAUSE_FAILED] = EXIT_REFUSED,     [RELEASE_CAUSE_SILENT] = EXIT_TIMEOUT,
    [RELEASE_CAUSE_TOO_FEW] = EXIT_NOT_FOUND,  [RELEASE_CAUSE_CHANGED] = EXIT_CONFLICT,
    [RELEASE_CAUSE_INCOMPLETE] = EXIT_REFUSED, [RELEASE_CAUSE_REJECTED] = EXIT_REFUSED};

/* ---- the result ------------------------------------------------------------------------------ */

static void print_json_result(const struct publication *target, const struct release_plan *plan)
{
    struct json_out json = {0};
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "release", plan->id);
    json_out_string(&json, "state", release_state_name(plan->state));
    if (plan->state == RELEASE_ABORTED)
        json_out_string(&json, "reason", plan->reason);
    if (plan->state == RELEASE_PROMOTED) {
        json_out_number(&json, "last_id", target->id);
        json_out_number(&json, "puts", target->put_count);
        json_out_string(&json, "cursor", target->cursor);
    }
    json_out_end(&json, '}');
    json_out_print(&json);
}

static int print_end(const struct prefix_command *command, const struct release_plan *plan)
{
    const struct publication *target = command->target;
    char reason[RELEASE_REASON_SIZE];
    memcpy(reason, plan->reason, sizeof reason);
    print_text_clean(reason);
    if (plan->state == RELEASE_ABORTED)
        print_stderr("release: %s was aborted: %s", plan->id, reason);
    else if (plan->state == RELEASE_PROMOTED)
        print_stderr("release: %s is promoted", plan->id);
    else
        print_stderr("release: all stages have passed; within %" PRIu64
                     " s, run: changeagent release promote %s --id %s",
                     release_plan_ttl_s(plan), target->prefix, plan->id);
    if (plan->cause == RELEASE_CAUSE_TOO_FEW)
        print_stderr(
            "release: a machine takes part if it runs sync %s with --health and --consumer",
            target->prefix);
    if (command->args->output != OUTPUT_TABLE)
        print_json_result(target, plan);
    else if (plan->state == RELEASE_PROMOTED)
        printf("%" PRIu64 "\n", target->id);
    else if (plan->state != RELEASE_ABORTED)
        printf("%s\n", plan->id);
    return plan->state == RELEASE_ABORTED ? cause_exit_codes[plan->cause] : EXIT_OK;
}

int print_release_result(const struct prefix_command *command, enum release_outcome outcome,
                         const struct release_plan *plan)
{
    const char *prefix = command->target->prefix;
    switch (outcome) {
    case RELEASE_IS_PROMOTED:
    case RELEASE_HAS_PASSED:
    case RELEASE_IS_ABORTED:
        return print_end(command, plan);
    case RELEASE_HAS_EXPIRED:
        print_stderr("release: %s has expired, and its machines revert; publish it again, with a "
                     "longer --expire",
                     plan->id);
        return EXIT_TIMEOUT;
    case RELEASE_IS_MISSING:
        print_stderr("release: %s has no release; an open one disappears when it expires", prefix);
        return EXIT_NOT_FOUND;
    case RELEASE_IS_VOID:
        print_stderr("release: %s is void, because the cluster was restored; publish it again",
                     plan->id);
        break;
    case RELEASE_IS_OTHER:
        print_stderr("release: %s has another release, %s; see: changeagent release status %s",
                     prefix, plan->id, prefix);
        break;
    case RELEASE_IS_OUTDATED:
        print_stderr("release: nothing was written, because a key under %s changed after the diff "
                     "was read; run the command again",
                     prefix);
        break;
    }
    return EXIT_CONFLICT;
}

/* ---- the status ------------------------------------------------------------------------------ */

static void print_summary(const struct release *release)
{
    const struct release_plan *plan = &release->plan;
    struct release_stage stages[RELEASE_STAGES_MAX];
    char written[TIME_TEXT_SIZE];
    time_text(release->written_ns, written);
    printf("release %s is %s since %.19sZ", plan->id, release_state(release), written);
    if (plan->has_passed && release_is_open(release))
        fputs("; all stages have passed, and it waits for release promote", stdout);
    else if (plan->stage > 0 && plan->state != RELEASE_PROMOTED)
        printf(", in stage %u of %u (%s)", plan->stage,
               release_plan_parse_stages(plan->stages, stages), plan->stages);
    if (plan->reason[0] != '\0') {
        fputs(": ", stdout);
        print_escaped(stdout, SPAN_TEXT(plan->reason));
    }
    putchar('\n');
}

static void print_machines(const struct release *release)
{
    struct grid table = {0};
    grid_heading(&table, "MACHINE\tSTAGE\tSTATE\tFAILURE");
    for (size_t i = 0; i < release->report_count; i++) {
        const struct release_report *report = &release->reports[i];
        uint32_t stage = release_plan_stage_of(&release->plan, report->name);
        grid_text(&table, report->name);
        if (stage > 0)
            grid_number(&table, stage);
        else
            grid_text(&table, "-");
        grid_text(&table, release_machine_state(release, report));
        grid_text(&table, report->failure != NULL ? report->failure : "-");
        grid_end_row(&table);
    }
    grid_flush(&table);
}

void print_release_status(const struct release *release, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_TABLE) {
        print_summary(release);
        if (release_is_open(release) && release->report_count > 0)
            print_machines(release);
        return;
    }
    json_out_begin(&json, NULL, '{');
    release_write_status(release, &json);
    json_out_end(&json, '}');
    json_out_print(&json);
}
