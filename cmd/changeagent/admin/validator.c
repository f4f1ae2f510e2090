/* validator.c - the verb validator: programs that the cluster asks before it logs a put. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/admin/subcommands.h"
#include "cmd/changeagent/verbs.h"

static int list(struct ca *ca, const struct args *args)
{
    struct ca_validators validators;
    struct ca_status status = {0};
    if (ca_validators(ca, &validators) != CA_OK)
        return args_fail(ca_last_error(ca));
    /* The leader asks, so only its status has the counters. */
    bool has_leader = args->output == OUTPUT_TABLE && validators.count > 0 &&
                      ca_status(ca, -1, &status) == CA_OK && strcmp(status.role, "leader") == 0;
    print_validators(&validators, has_leader ? &status : NULL, args->output);
    ca_status_close(&status);
    return EXIT_OK;
}

static int set(struct ca *ca, const struct args *args)
{
    struct ca_validator_change change = {
        .name = args->words[1],
        .url = args->url,
        .tag = args->tag,
        .secret = args->secret,
        .timeout_ms = args->check_timeout_ms,
        .accepts_on_failure = CA_UNCHANGED,
    };
    if (args->on_failure != NULL && strcmp(args->on_failure, "accept") != 0 &&
        strcmp(args->on_failure, "refuse") != 0)
        return args_usage(args, "--on-failure takes accept or refuse, not '%s'", args->on_failure);
    if (args->on_failure != NULL)
        change.accepts_on_failure = args->on_failure[0] == 'a';
    if (ca_validator_set(ca, &change, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

static int remove_validator(struct ca *ca, const struct args *args)
{
    if (ca_validator_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_validator(const struct args *args)
{
    static const struct subcommands subcommands = {list, set, remove_validator};
    return subcommands_run(&subcommands, args);
}
