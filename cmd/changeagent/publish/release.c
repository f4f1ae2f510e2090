/* release.c - the `release` command: shows, continues or ends the staged release of a prefix, and
 * sets the prefix's release policy (its default release flags). */
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/publish/print_release.h"
#include "cmd/changeagent/publish/release_flags.h"
#include "cmd/changeagent/publish/release_monitor.h"
#include "cmd/changeagent/publish/release_status.h"
#include "cmd/changeagent/verbs.h"
#include "common/text.h"

static int abort_release(const struct prefix_command *command, const char *id)
{
    const struct publication *target = command->target;
    struct release_abort request = {.id = id, .reason = "release abort was run"};
    struct release_plan found = {0};
    if (release_abort(target->ca, target->prefix, &request) != CA_OK)
        return args_fail(&request.error);
    memcpy(found.id, request.found_id, sizeof found.id);
    if (request.outcome == RELEASE_OUTCOME_PROMOTED) {
        print_stderr("release: %s is already promoted; to undo it, use changeagent rollback --undo",
                     found.id);
        return EXIT_CONFLICT;
    }
    if (request.outcome != RELEASE_OUTCOME_ABORTED)
        return print_release_result(command, request.outcome, &found, NULL);
    print_stderr("release: %s is aborted", found.id);
    return EXIT_OK;
}

static int run_action(struct prefix_command *command, const char *action, const char *id)
{
    if (strcmp(action, "status") == 0)
        return release_status_show(command);
    if (strcmp(action, "list") == 0)
        return release_status_list(command);
    if (strcmp(action, "policy") == 0)
        return release_flags_run_policy(command);
    if (strcmp(action, "abort") == 0)
        return abort_release(command, id);
    struct release_run run = {.intent = strcmp(action, "promote") == 0   ? RELEASE_INTENT_PROMOTE
                                        : strcmp(action, "approve") == 0 ? RELEASE_INTENT_APPROVE
                                                                         : RELEASE_INTENT_RESUME};
    span_to_string(run.plan.id, sizeof run.plan.id, SPAN_TEXT(id != NULL ? id : ""));
    int exit = release_monitor_run(command, &run, &(bool){false});
    release_plan_close(&run.plan);
    return exit;
}

int verb_release(const struct args *args)
{
    const struct release_args *flags = &args->release;
    const struct plan_args no_flags = {0};
    const char *prefix = args->words[args->word_count - 1];
    SCOPED(publication) target = {.prefix = prefix};
    SCOPED(prefix_command)
    command = {.args = args, .flags = &no_flags, .rollout = &flags->rollout, .target = &target};
    if (!span_ends_with(SPAN_TEXT(prefix), SPAN_TEXT("/")) || strlen(prefix) > RELEASE_PREFIX_MAX)
        return args_usage(args, "the prefix must end in /, as in nginx/, and have at most %d bytes",
                          RELEASE_PREFIX_MAX);
    if (flags->id != NULL && strlen(flags->id) >= RELEASE_ID_SIZE)
        return args_usage(args, "--id takes the 16 digits of a release, not '%s'", flags->id);
    if (flags->id != NULL &&
        (strcmp(args->action->name, "list") == 0 || strcmp(args->action->name, "policy") == 0))
        return args_usage(args, "release %s takes no --id", args->action->name);
    int exit = prefix_command_read_flags(&command);
    if (exit == EXIT_OK)
        exit = prefix_command_open(&command);
    if (exit == EXIT_OK)
        exit = run_action(&command, args->action->name, flags->id);
    return print_flush() ? exit : EXIT_SYSTEM;
}
