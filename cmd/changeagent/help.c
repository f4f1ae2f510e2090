/* help.c - the help texts and the `help` command; see help.h. */
#include "cmd/changeagent/help.h"

#include "cmd/changeagent/print.h"
#include "cmd/changeagent/verbs.h"
#include "common/time_parse.h"
#include "protocol/log/client_limits.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { FLAG_INDENT = 27, NARROWEST = 60, WIDEST = 100 };

/* The headings in the list of all commands, each with the first command of its group. */
static const struct {
    const char *verb, *title;
} groups[] = {
    {"publish", "Deliver files"},        {"put", "Write and read"},
    {"watch", "Keys and locks"},         {"status", "Nodes and members"},
    {"checkpoint", "Copies of the log"}, {"cluster", "Settings of the cluster"},
    {"client", "Access control"},        {"bench", "Others"},
};

const char help_start[] =
    "  changeagent publish ./web web/ --delete          publish a directory\n"
    "  changeagent sync web/ live --consumer edge.1     keep a copy on this machine\n"
    "  changeagent machines                             show each machine's state\n"
    "  changeagent doctor                               check the cluster\n";

static const char daily[] =
    "changeagent COMMAND [FLAGS] - deliver files and data through a replicated log\n"
    "\n"
    "Files:\n"
    "  publish DIR PREFIX        write a directory to the keys under a prefix\n"
    "  sync PREFIX DIR           mirror the keys under a prefix into a directory\n"
    "  machines                  show the state and the version of each machine\n"
    "  rollback PREFIX --to -1h  return the keys under a prefix to an earlier point\n"
    "Keys:\n"
    "  put KEY VALUE             write a value\n"
    "  get KEY                   read a value\n"
    "  delete KEY                delete a key\n"
    "  scan PREFIX               list the keys under a prefix\n"
    "  watch PREFIX              print the keys under a prefix, then every change\n"
    "  history KEY               list the changes of a key, newest first\n"
    "The log:\n"
    "  list --since -1h          list changes in the order of the log\n"
    "  follow                    print all changes, then wait for more\n"
    "The cluster:\n"
    "  status                    show the state of a node\n"
    "  doctor                    check the cluster for problems\n"
    "\n"
    "Name the nodes with -e HOST,HOST or CHANGEAGENT_ENDPOINTS; default 127.0.0.1.\n"
    "changeagent --help lists all commands; changeagent help COMMAND explains one.\n";

const char help_values[] =
    "Values:\n"
    "  MS, S   a duration such as 500ms, 5s or 1h30m; a bare number is in ms (MS) or s (S)\n"
    "  TIME    a duration with a unit, usually in whole seconds: 90s, 12h, 7d\n"
    "  BYTES   a size such as 4096, 64K or 50G; K, M, G and T are powers of 1024\n"
    "  T       a time: " TIME_PARSE_FORMS "\n"
    "  ID|T    the id of a change, or a time\n";

const char help_exit_codes[] =
    "Exit codes:\n"
    "    0  success\n"
    "    1  the request was rejected, or a check failed\n"
    "    2  the command line is invalid\n"
    "    3  the change, key or name was not found\n"
    "    4  the request timed out or was aborted, and nothing was written; with --wait-for, the\n"
    "       change is written, but not all consumers have it\n"
    "    5  the outcome is unknown: the write may or may not have taken effect\n"
    "    6  the cluster has no leader; nothing was written\n"
    "    7  the requested changes were trimmed from the log\n"
    "    8  memory ran out, or a system call failed\n"
    "    9  follow: the command failed more often than --retries allows\n"
    "   10  a condition does not hold; nothing was written\n"
    "  113  verify, salvage: data is corrupt or missing\n"
    "The codes of lock, publish, release, rollout and sync are explained in cli.md in the "
    "manual.\n";

/* Returns the width at which to wrap text. If the terminal is narrower than NARROWEST, returns
 * WIDEST and leaves further wrapping to the terminal. */
static size_t columns(void)
{
    struct winsize size;
    bool is_known = isatty(STDOUT_FILENO) && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
    return is_known && size.ws_col >= NARROWEST ? min_u64(size.ws_col, WIDEST) : WIDEST;
}

/* Prints text that begins in column `indent`, word-wrapped to the width of the terminal. */
static void print_wrapped(const char *text, size_t indent)
{
    size_t width = columns(), used = indent;
    while (*text != '\0') {
        size_t size = strcspn(text, " ");
        if (used > indent && used + 1 + size >= width) {
            printf("\n%*s", (int)indent, "");
            used = indent;
        }
        printf("%s%.*s", used > indent ? " " : "", (int)size, text);
        used += size + (used > indent);
        text += size + (text[size] != '\0');
    }
    printf("\n");
}

static void print_client_limits(void)
{
    for (enum client_limit limit = 0; limit < CLIENT_LIMIT_COUNT; limit++) {
        const struct client_limit_info *info = client_limit_info(limit);
        char text[512];
        snprintf(text, sizeof text, "%s; default %llu", info->sentence,
                 (unsigned long long)info->preset);
        printf("    %-22s ", info->name);
        print_wrapped(text, FLAG_INDENT);
    }
}

static void print_flag(const struct verb_row *flag)
{
    char name[64];
    snprintf(name, sizeof name, "%s%s%s %s", flag->short_name, *flag->short_name ? ", " : "",
             flag->name, flag->value);
    printf("  %-24s ", name);
    print_wrapped(flag->sentence, FLAG_INDENT);
    if (flag->offset == offsetof(struct args, limits))
        print_client_limits();
}

/* Prints the flags of a command or action (subcommand). `title` is printed only if there is at
 * least one flag. */
static void print_flags(const struct verb_row *row, const char *title)
{
    for (row++; verb_row_belongs(row); row++)
        if (row->kind == ROW_HEADING) {
            printf("\n%s:\n", row->sentence);
        } else if (row->kind >= ROW_SWITCH) {
            printf("%s", title);
            print_flag(row);
            title = "";
        }
}

/* Prints an example. If it is too long for one line, it is broken before a flag. */
static void print_example(const char *text)
{
    const char *margin = "    Example: ";
    size_t room = WIDEST - strlen(margin);
    const char *end = NULL;
    if (strlen(text) > room)
        for (const char *at = text; (at = strstr(at + 1, " --")) != NULL && at + 2 <= text + room;)
            end = at;
    if (end != NULL)
        printf("%s%.*s \\\n%*s%s\n", margin, (int)(end - text), text, (int)strlen(margin) + 3, "",
               end);
    else
        printf("%s%s\n", margin, text);
}

static void print_examples(const struct verb_row *row)
{
    for (row++; verb_row_belongs(row); row++)
        if (row->kind == ROW_EXAMPLE)
            print_example(row->sentence);
}

/* Prints the help for one action or, if `action` is NULL, for a command that has no actions. */
static void print_command(const struct verb_row *verb, const struct verb_row *action)
{
    const struct verb_row *row = action != NULL ? action : verb;
    printf("changeagent %s%s%s%s%s\n    ", verb->name, action != NULL ? " " : "",
           action != NULL ? action->name : "", *row->value != '\0' ? " " : "", row->value);
    print_wrapped(row->sentence, 4);
    print_examples(row);
    print_flags(row, "");
    printf("\n");
}

/* Prints the synopsis and description of a command that has actions. */
static void print_group(const struct verb_row *verb)
{
    printf("changeagent %s ACTION\n    ", verb->name);
    print_wrapped(verb->sentence, 4);
    printf("\n");
}

static void print_verb(const struct verb_row *verb, const struct verb_row *action)
{
    const struct verb_row *each = verb_next_action(verb);
    if (each == NULL || action != NULL)
        print_command(verb, action);
    else
        print_group(verb);
    for (; each != NULL && action == NULL; each = verb_next_action(each))
        print_command(verb, each);
    if (verb_next_action(verb) != NULL)
        print_flags(verb, "Flags of each action:\n");
    print_flags(verb_table, "Flags of every command:\n");
    printf("\n%s", help_values);
}

static void print_all(void)
{
    size_t group = 0;
    printf("changeagent COMMAND [FLAGS] - deliver files and data through a replicated log\n\n%s",
           help_start);
    for (const struct verb_row *verb = verb_next(verb_table); verb != NULL;
         verb = verb_next(verb)) {
        if (group < COUNT_OF(groups) && strcmp(verb->name, groups[group].verb) == 0)
            printf("\n%s:\n", groups[group++].title);
        printf("  %-10s %.*s\n", verb->name, (int)strcspn(verb->sentence, ";"), verb->sentence);
    }
    printf("\nchangeagent help COMMAND shows the flags of a command, with examples.\n\n");
    print_flags(verb_table, "Flags of every command:\n");
    printf("\n%s\n%s", help_values, help_exit_codes);
}

int help_print(const struct verb_row *verb, const struct verb_row *action)
{
    if (verb != NULL)
        print_verb(verb, action);
    else
        print_all();
    return print_flush() ? EXIT_OK : EXIT_SYSTEM;
}

void help_print_daily(void)
{
    printf("%s", daily);
}

int verb_help(const struct args *args)
{
    uint32_t used;
    if (args->word_count == 0)
        return help_print(NULL, NULL);
    const struct verb_row *verb = verb_find(args->words[0]), *action = NULL;
    const struct verb_row *implied = verb_find_implied(args->words[0]);
    if (implied != NULL)
        return help_print(implied, verb_find_action(implied, args->words, 1, &used));
    if (verb != NULL && args->word_count > 1)
        action = verb_find_action(verb, args->words + 1, args->word_count - 1, &used);
    if (verb == NULL || (args->word_count > 1 && action == NULL))
        return args_usage(args, "unknown command '%s%s%s'", args->words[0],
                          args->word_count > 1 ? " " : "",
                          args->word_count > 1 ? args->words[1] : "");
    return help_print(verb, action);
}
