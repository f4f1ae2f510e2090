/* man-page.c - prints changeagent.1 from the table of commands. */
#include "cmd/changeagent/help.h"
#include "cmd/changeagent/verb_table.h"
#include "common/version.h"

#include <stdio.h>
#include <string.h>

/* Prints text escaped for man(7). A leading dot or apostrophe is escaped too, because it would
 * start a roff request. */
static void print_escaped(const char *text)
{
    static const char ellipsis[] = "…";
    if (*text == '.' || *text == '\'')
        printf("\\&");
    for (; *text != '\0'; text++)
        if (*text == '\\')
            printf("\\e");
        else if (*text == '-')
            printf("\\-");
        else if (*text == '\'')
            printf("\\(aq");
        else if (*text == '`')
            printf("\\(ga");
        else if (strncmp(text, ellipsis, strlen(ellipsis)) == 0) {
            printf("...");
            text += strlen(ellipsis) - 1;
        } else {
            putchar(*text);
        }
}

static void print_in(const char *font, const char *text)
{
    if (*text == '\0')
        return;
    printf("\\f%s", font);
    print_escaped(text);
    printf("\\fR");
}

static void print_line(const char *text)
{
    print_escaped(text);
    putchar('\n');
}

static void print_flag(const struct verb_row *flag)
{
    printf(".TP\n");
    print_in("B", flag->short_name);
    printf("%s", *flag->short_name != '\0' ? ", " : "");
    print_in("B", flag->name);
    printf("%s", *flag->value != '\0' ? " " : "");
    print_in("I", flag->value);
    putchar('\n');
    print_line(flag->sentence);
}

static void print_flags(const struct verb_row *section)
{
    for (const struct verb_row *row = section + 1; verb_row_belongs(row); row++)
        if (row->kind == ROW_HEADING)
            printf(".PP\n%s:\n", row->sentence);
        else if (row->kind >= ROW_SWITCH)
            print_flag(row);
}

static void print_examples(const struct verb_row *section)
{
    bool any = false;
    for (const struct verb_row *row = section + 1; verb_row_belongs(row); row++)
        if (row->kind == ROW_EXAMPLE) {
            printf("%s", any ? "" : ".PP\nExample:\n.RS 4\n.EX\n");
            print_line(row->sentence);
            any = true;
        }
    printf("%s", any ? ".EE\n.RE\n" : "");
}

/* Prints the arguments, description, flags and examples of a command, or of its subcommand `action`
 * if that is not NULL. */
static void print_command(const char *macro, const struct verb_row *verb,
                          const struct verb_row *action)
{
    const struct verb_row *row = action != NULL ? action : verb;
    printf("%s\n\\fBchangeagent %s%s", macro, verb->name, action != NULL ? " " : "");
    print_escaped(action != NULL ? action->name : "");
    printf("\\fR%s", *row->value != '\0' ? " " : "");
    print_in("I", row->value);
    printf("\n%s", action != NULL ? ".br\n" : "");
    print_line(row->sentence);
    print_flags(row);
    print_examples(row);
}

static void print_verb(const struct verb_row *verb)
{
    const struct verb_row *action = verb_next_action(verb);
    if (action == NULL) {
        print_command(".SS", verb, NULL);
        return;
    }
    printf(".SS\n\\fBchangeagent %s\\fR\n", verb->name);
    print_line(verb->sentence);
    for (; action != NULL; action = verb_next_action(action))
        print_command(".PP", verb, action);
    if (verb_row_belongs(verb + 1))
        printf(".PP\nFlags of each action:\n");
    print_flags(verb);
}

static void print_environment(void)
{
    static const char *const names[][2] = {{"CHANGEAGENT_ENDPOINTS", "--endpoints"},
                                           {"CHANGEAGENT_CREDENTIALS", "--credentials"},
                                           {"CHANGEAGENT_SERVER_KEY", "--server-key"},
                                           {"CHANGEAGENT_KEY_FILE", "--key-file"}};
    printf(".SH ENVIRONMENT\n");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        printf(".TP\n\\fB%s\\fR\nThe value to use if ", names[i][0]);
        print_escaped(names[i][1]);
        printf(" is not given.\n");
    }
}

static void print_lines(const char *lines)
{
    printf(".EX\n");
    for (; *lines != '\0'; lines += strcspn(lines, "\n") + 1) {
        char line[120];
        snprintf(line, sizeof line, "%.*s", (int)strcspn(lines, "\n"), lines);
        print_line(line);
    }
    printf(".EE\n");
}

int main(int argc, char **argv)
{
    printf(".TH CHANGEAGENT 1 \"%s\" \"changeagent %s\"\n", argc > 1 ? argv[1] : "", version_text);
    printf(".SH NAME\nchangeagent \\- deliver files and data through a replicated log\n");
    printf(".SH SYNOPSIS\n.B changeagent\n\\fICOMMAND\\fR [\\fIFLAGS\\fR]\n");
    printf(".SH DESCRIPTION\nThis program reads and writes the log of a changeagent cluster, "
           "and manages the cluster.\n"
           "Flags may appear anywhere; everything after \\fB\\-\\-\\fR is an argument.\n");
    printf("Most commands need a running node, which you can start with "
           "\\fBchangeagentd \\-\\-data DIR\\fR.\n");
    printf(".SH EXAMPLES\n");
    print_lines(help_start);
    printf(".SH FLAGS OF EVERY COMMAND\n");
    print_flags(verb_table);
    printf(".SH VALUES\n");
    print_lines(strchr(help_values, '\n') + 1);
    printf(".SH COMMANDS\n");
    for (const struct verb_row *verb = verb_next(verb_table); verb != NULL; verb = verb_next(verb))
        print_verb(verb);
    print_environment();
    printf(".SH EXIT STATUS\n");
    print_lines(strchr(help_exit_codes, '\n') + 1);
    printf(".SH SEE ALSO\n.BR changeagentd (8),\n.BR changeagent.conf (5)\n");
    printf(".PP\nThe manual is in\n.IR /usr/share/doc/changeagent/docs/ .\n");
    return 0;
}
