/* write.c - the `write` command: creates a write id, looks up the outcome of a write, or aborts
 * it. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/verbs.h"
#include "cmd/changeagent/write_name.h"

#include <stdio.h>
#include <string.h>

static int make_name(struct ca *ca)
{
    struct ca_write write;
    char name[WRITE_NAME_MAX];
    if (ca_write_new(ca, &write) != CA_OK)
        return args_fail(ca_last_error(ca));
    write_name_print(&write, name);
    printf("%s\n", name);
    return EXIT_OK;
}

static int find_outcome(struct ca *ca, const struct args *args, const struct ca_write *write)
{
    struct ca_result result;
    bool abort_it = strcmp(args->action->name, "abort") == 0;
    if (ca_outcome(ca, write, abort_it, &result) != CA_OK)
        return args_fail(&result.error);
    print_put(&result, args->output);
    return EXIT_OK;
}

int verb_write(const struct args *args)
{
    struct ca *ca;
    struct ca_write write;
    bool is_new = strcmp(args->action->name, "new") == 0;
    if (!is_new && !write_name_parse(args->words[1], &write))
        return args_usage(args, "%s: " WRITE_NAME_FORM, args->words[1]);
    if (args_open(args, NULL, &ca) != CA_OK)
        return EXIT_USAGE;
    return args_finish(ca, is_new ? make_name(ca) : find_outcome(ca, args, &write));
}
