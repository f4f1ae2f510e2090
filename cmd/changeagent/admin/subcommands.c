#include "cmd/changeagent/admin/subcommands.h"

#include "cmd/changeagent/print.h"

#include <string.h>

int subcommands_run(const struct subcommands *subcommands, const struct args *args)
{
    struct ca *ca;
    const char *action = args->action->name;
    if (args_open(args, NULL, &ca) != CA_OK)
        return EXIT_USAGE;
    int exit = strcmp(action, "set") == 0      ? subcommands->set(ca, args)
               : strcmp(action, "remove") == 0 ? subcommands->remove(ca, args)
                                               : subcommands->list(ca, args);
    ca_close(ca);
    return print_flush() ? exit : EXIT_SYSTEM;
}
