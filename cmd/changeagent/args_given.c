#include "cmd/changeagent/args_given.h"

#include <stdio.h>

static bool is_comma_list(const struct verb_row *flag)
{
    return flag->kind == ROW_NAME &&
           (strcmp(flag->value, "LIST") == 0 || strcmp(flag->value, "PATTERN") == 0 ||
            strcmp(flag->value, "A,B") == 0);
}

/* Appends a command to the script. If the command fails, the script prints a message with `number`,
 * the position of the command, and exits. Without that message, a command that fails silently would
 * leave only the output of the preceding commands, which would be misleading. */
static void append_command(struct bytes *script, const char *command, size_t number)
{
    char end[100];
    bytes_append_span(script, SPAN_TEXT("/bin/sh -c '"));
    for (; *command != '\0'; command++)
        bytes_append_span(script, *command == '\'' ? SPAN_TEXT("'\\''") : SPAN(command, 1));
    snprintf(end, sizeof end, "' || { echo \"command %zu failed with exit code $?\"; exit 1; }\n",
             number);
    bytes_append_span(script, SPAN_TEXT(end));
}

void args_given_add(struct args_given *given, struct given_flag flag)
{
    size_t at = given->count++;
    given->at = bytes_resize(given->at, given->count, sizeof *given->at);
    for (; flag.line > 0 && at > 0 && given->at[at - 1].line == 0; at--)
        given->at[at] = given->at[at - 1];
    given->at[at] = flag;
}

const struct given_flag *args_given_find(const struct args_given *given, size_t from,
                                         const struct verb_row *flag)
{
    for (size_t i = from; i < given->count; i++)
        if (given->at[i].flag->offset == flag->offset)
            return &given->at[i];
    return NULL;
}

const char *args_given_copy(struct args_given *given, struct span text)
{
    struct bytes copy = {0};
    bytes_append_string(&copy, text);
    given->texts = bytes_resize(given->texts, given->text_count + 1, sizeof *given->texts);
    return given->texts[given->text_count++] = (char *)copy.data;
}

const char *args_given_join(struct args_given *given, const struct verb_row *flag)
{
    struct bytes joined = {0};
    const char *value = NULL;
    size_t count = 0;
    for (size_t i = 0; i < given->count; i++) {
        if (given->at[i].flag->offset != flag->offset)
            continue;
        value = given->at[i].value;
        count++;
        if (args_given_is_command(flag)) {
            append_command(&joined, value, count);
        } else if (is_comma_list(flag)) {
            bytes_append(&joined, ",", count > 1 ? 1 : 0);
            bytes_append_span(&joined, SPAN_TEXT(value));
        }
    }
    if (count > 1 && joined.size > 0)
        value = args_given_copy(given, bytes_span(&joined));
    bytes_close(&joined);
    return value;
}

bool args_given_is_command(const struct verb_row *flag)
{
    return flag->kind == ROW_NAME && strcmp(flag->value, "COMMAND") == 0;
}

bool args_given_accumulates(const struct verb_row *flag)
{
    return flag->kind == ROW_LIST || flag->kind == ROW_TAGS || flag->kind == ROW_TERMS ||
           flag->kind == ROW_ENDPOINTS || flag->kind == ROW_ARGUMENT ||
           args_given_is_command(flag) || is_comma_list(flag);
}

void args_given_close(struct args_given *given)
{
    for (size_t i = 0; i < given->text_count; i++)
        bytes_free(given->texts[i]);
    bytes_free(given->texts);
    bytes_free(given->at);
    *given = (struct args_given){0};
}
