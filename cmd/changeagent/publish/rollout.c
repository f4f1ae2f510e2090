/* rollout.c - the command rollout: shows which consumers have a change. */
#include "cmd/changeagent/publish/rollout_wait.h"
#include "cmd/changeagent/verbs.h"
#include "common/text.h"

int verb_rollout(const struct args *args)
{
    struct rollout_wait wait = {.prefix = args->rollout.prefix};
    const struct ca_options options = {.linearizable = true};
    struct ca *ca;
    if (!parse_u64(SPAN_TEXT(args->words[0]), &wait.change) || wait.change == 0)
        return args_usage(args, "ID must be the id of a change, such as 17, not '%s'",
                          args->words[0]);
    if (!rollout_wait_read_flags(&wait, args, &args->rollout) ||
        args_open(args, &options, &ca) != CA_OK)
        return EXIT_USAGE;
    return args_finish(ca, rollout_wait_run(&wait, ca, stdout, args->output));
}
