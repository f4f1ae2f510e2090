/* changeagent.c - the command line: reads the arguments, runs the verb, returns the exit code. */
#include "cmd/changeagent/first_process.h"
#include "cmd/changeagent/help.h"
#include "cmd/changeagent/srv_targets.h"
#include "cmd/changeagent/verbs.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static const struct {
    const char *name;
    verb_run *run;
} verbs[] = {
#define VERB(name, words, sentence) {#name, verb_##name},
#include "cmd/changeagent/verbs.def"
};

static int run_verb(struct args *args)
{
    size_t i = 0;
    args_choose_ports(args);
    int code = srv_targets_expand(args);
    if (code != EXIT_OK)
        return code;
    while (strcmp(verbs[i].name, args->verb->name) != 0)
        i++;
    return verbs[i].run(args);
}

/* A socket would take the number of a standard stream that the parent has closed, and get what is
 * printed. The substitute is opened the wrong way round, so that using it still fails. */
static void reserve_standard_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

int main(int argc, char **argv)
{
    struct args args = {.argv = argv};
    int code = EXIT_USAGE;
    reserve_standard_streams();
    first_process_catch_signals();
    if (argc == 1)
        help_print_daily();
    else if (args_read(&args, argc - 1, argv + 1))
        code = args.help            ? help_print(args.verb, args.action)
               : args.shows_version ? verb_version(&args)
                                    : run_verb(&args);
    args_close(&args);
    return code;
}
