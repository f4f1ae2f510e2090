/* holder.c - the verb holder: programs that still need changes, which retention then keeps. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/status_counter.h"
#include "cmd/changeagent/admin/subcommands.h"
#include "cmd/changeagent/time_parse.h"
#include "cmd/changeagent/verbs.h"

/* How far log time is ahead of the clocks; holds end by log time. */
static uint64_t log_ahead_ns(struct ca *ca)
{
    struct ca_status status;
    uint64_t ahead_ms = 0;
    if (ca_status(ca, -1, &status) == CA_OK)
        ahead_ms = status_counter(&status, "consensus", "log_ahead_ms");
    ca_status_close(&status);
    return ahead_ms * 1000000;
}

static int list(struct ca *ca, const struct args *args)
{
    struct ca_holders holders;
    if (ca_holders(ca, &holders) != CA_OK)
        return args_fail(ca_last_error(ca));
    bool shows_ends = holders.count > 0 && args->output == OUTPUT_TABLE;
    print_holders(&holders, shows_ends ? log_ahead_ns(ca) : 0, args->output);
    return EXIT_OK;
}

static int set(struct ca *ca, const struct args *args)
{
    uint64_t for_s;
    const char *for_time = args->for_time != NULL ? args->for_time : "1h";
    if (!duration_parse(for_time, &for_s))
        return args_usage(args, "--for takes whole seconds, such as 90s, 1h or 2d, not '%s'",
                          for_time);
    if (args->from == 0)
        return args_usage(args, "--from is missing: the id of the first change still needed");
    if (ca_holder_set(ca, args->words[1], args->from, for_s, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

static int remove_holder(struct ca *ca, const struct args *args)
{
    if (ca_holder_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_holder(const struct args *args)
{
    static const struct subcommands subcommands = {list, set, remove_holder};
    return subcommands_run(&subcommands, args);
}
