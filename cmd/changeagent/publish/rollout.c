/* rollout.c - the command rollout: shows which consumers have a change. */
#include "cmd/changeagent/point.h"
#include "cmd/changeagent/publish/rollout_wait.h"
#include "cmd/changeagent/verbs.h"

int verb_rollout(const struct args *args)
{
    struct rollout_wait wait = {.prefix =
                                    args->word_count > 1 ? args->words[1] : args->rollout.prefix};
    struct ca_point point = {0};
    const struct ca_options options = {.linearizable = true};
    struct ca *ca;
    if (args->word_count > 1 && args->rollout.prefix != NULL)
        return args_usage(args, "give either PREFIX or --prefix, not both");
    if (!point_read(args, "ID", args->words[0], &point))
        return EXIT_USAGE;
    if (point.id == 0 && point.time == 0)
        return args_usage(args, "ID must be the id of a change, such as 17, not '%s'",
                          args->words[0]);
    if (!rollout_wait_read_flags(&wait, args, &args->rollout) ||
        args_open(args, &options, &ca) != CA_OK)
        return EXIT_USAGE;
    int exit = point_resolve(ca, &point);
    if (exit == EXIT_OK && point.id == 0)
        exit = args_usage(args, "the log has no change before %s", args->words[0]);
    wait.change = point.id;
    return args_finish(ca,
                       exit == EXIT_OK ? rollout_wait_run(&wait, ca, stdout, args->output) : exit);
}
