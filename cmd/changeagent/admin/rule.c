/* rule.c - the verb rule: retention and quota of the changes of one tag, or of all tags below a
 * path. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/admin/subcommands.h"
#include "cmd/changeagent/time_parse.h"
#include "cmd/changeagent/verbs.h"

#include "protocol/log/tag.h"

static int list(struct ca *ca, const struct args *args)
{
    struct ca_rules rules;
    if (ca_rules(ca, &rules) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_rules(&rules, args->output);
    return EXIT_OK;
}

/* "0" removes the retention of the rule; a duration cannot be 0. */
static bool read_keep(const char *text, uint64_t *keep_s)
{
    *keep_s = text == NULL ? CA_UNCHANGED : 0;
    return text == NULL || strcmp(text, "0") == 0 || duration_parse(text, keep_s);
}

static int set(struct ca *ca, const struct args *args)
{
    const char *tag = args->words[1], *reason;
    struct ca_rule rule = {.changes_s = args->has_changes_s ? args->changes_s : CA_UNCHANGED,
                           .bytes_s = args->has_bytes_s ? args->bytes_s : CA_UNCHANGED};
    if (!read_keep(args->keep, &rule.keep_s))
        return args_usage(args,
                          "--keep takes whole seconds, such as 90s, 12h or 365d, or 0; not '%s'",
                          args->keep);
    if (args->keep == NULL && !args->has_changes_s && !args->has_bytes_s)
        return args_usage(args, "nothing is set: give --keep, or a rate");
    if (!tag_check_term(SPAN_TEXT(tag), &reason))
        return args_usage(args, "'%s': %s", tag, reason);
    if (strlen(tag) >= sizeof rule.tag)
        return args_usage(args, "'%s': a tag of a rule has at most 64 bytes", tag);
    memcpy(rule.tag, tag, strlen(tag));
    if (ca_rule_set(ca, &rule, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

static int remove_rule(struct ca *ca, const struct args *args)
{
    if (ca_rule_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_rule(const struct args *args)
{
    static const struct subcommands subcommands = {list, set, remove_rule};
    return subcommands_run(&subcommands, args);
}
