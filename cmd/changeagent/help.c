/* help.c - the help, and the verb of that name; see help.h. */
#include "cmd/changeagent/help.h"

#include "cmd/changeagent/print.h"
#include "cmd/changeagent/verbs.h"
#include "protocol/log/client_limits.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { FLAG_INDENT = 27, VERB_INDENT = 13, NARROWEST = 60 };

/* The first verb of each group in the list of all. */
static const struct {
    const char *verb, *title;
} groups[] = {
    {"put", "Write and read"},
    {"watch", "Watch, history and locks"},
    {"status", "Nodes and members"},
    {"checkpoint", "Copies of the log"},
    {"cluster", "Settings of the cluster"},
    {"client", "Who may connect"},
    {"bench", "Others"},
};

const char help_start[] =
    "  changeagent put '{\"color\":\"blue\"}' --key lamp/7      write a change\n"
    "  changeagent get lamp/7 --raw                         read the newest one of a key\n"
    "  changeagent follow                                   print all changes, then wait for more\n"
    "  changeagent doctor                                   say what is wrong, and what to do\n";

const char help_exit_codes[] =
    "Exit codes:\n"
    "  0 done                     4 not done in time; nothing was written\n"
    "  1 refused                  5 open: the write may or may not have been done\n"
    "  2 the command is wrong     6 no leader; nothing was written\n"
    "  3 there is no such change  7 the requested changes are no longer kept\n"
    "  8 out of memory, or an error of the operating system\n"
    "  9 follow: the command failed too often\n"
    " 10 a condition does not hold; nothing was written\n";

/* Columns of the terminal; 0: stdout is none, or a very narrow one, and lines stay whole. */
static size_t columns(void)
{
    struct winsize size;
    bool is_known = isatty(STDOUT_FILENO) && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
    return is_known && size.ws_col >= NARROWEST ? size.ws_col : 0;
}

/* Prints a text that begins in column `indent`, broken between words where the terminal ends. */
static void print_wrapped(const char *text, size_t indent)
{
    size_t width = columns(), used = indent;
    while (*text != '\0') {
        size_t size = strcspn(text, " ");
        if (width > 0 && used > indent && used + size >= width) {
            printf("\n%*s", (int)indent, "");
            used = indent;
        }
        printf("%.*s%s", (int)size, text, text[size] != '\0' ? " " : "");
        used += size + 1;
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

/* The flags of a verb or of an action, under a title if there are any. */
static void print_flags(const struct verb_row *row, const char *title)
{
    for (row++; verb_row_belongs(row); row++)
        if (row->kind != ROW_EXAMPLE) {
            printf("%s", title);
            print_flag(row);
            title = "";
        }
}

static void print_examples(const struct verb_row *row)
{
    for (row++; verb_row_belongs(row); row++)
        if (row->kind == ROW_EXAMPLE)
            printf("    Example: %s\n", row->sentence);
}

/* A verb without actions, or one action. */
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

/* The first lines of a verb with actions. */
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
    print_flags(verb_table, "Flags of every verb:\n");
}

static void print_all(void)
{
    size_t group = 0;
    printf("changeagent VERB [FLAGS] - write, read and follow a replicated log of changes\n\n%s",
           help_start);
    for (const struct verb_row *verb = verb_next(verb_table); verb != NULL;
         verb = verb_next(verb)) {
        if (group < COUNT_OF(groups) && strcmp(verb->name, groups[group].verb) == 0)
            printf("\n%s:\n", groups[group++].title);
        printf("  %-10s ", verb->name);
        print_wrapped(verb->sentence, VERB_INDENT);
    }
    printf("\nchangeagent help VERB shows its flags and examples.\n\n");
    print_flags(verb_table, "Flags of every verb:\n");
    printf("\n%s", help_exit_codes);
}

int help_print(const struct verb_row *verb, const struct verb_row *action)
{
    if (verb != NULL)
        print_verb(verb, action);
    else
        print_all();
    return print_flush() ? EXIT_OK : EXIT_SYSTEM;
}

int verb_help(const struct args *args)
{
    uint32_t used;
    if (args->word_count == 0)
        return help_print(NULL, NULL);
    const struct verb_row *verb = verb_find(args->words[0]), *action = NULL;
    if (verb != NULL && args->word_count > 1)
        action = verb_find_action(verb, args->words + 1, args->word_count - 1, &used);
    if (verb == NULL || (args->word_count > 1 && action == NULL))
        return args_usage(args, "there is no verb '%s%s%s'", args->words[0],
                          args->word_count > 1 ? " " : "",
                          args->word_count > 1 ? args->words[1] : "");
    return help_print(verb, action);
}
