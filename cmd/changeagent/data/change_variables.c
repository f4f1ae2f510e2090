#include "cmd/changeagent/data/change_variables.h"

#include "common/err.h"
#include "common/time_text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { VARIABLES = 8 };

static const char *const names[VARIABLES] = {
    "CHANGEAGENT_ID=",   "CHANGEAGENT_TIME=",  "CHANGEAGENT_TYPE=",   "CHANGEAGENT_KEY=",
    "CHANGEAGENT_TAGS=", "CHANGEAGENT_CTYPE=", "CHANGEAGENT_DELETE=", "CHANGEAGENT_CURSOR=",
};

static bool is_ours(const char *variable)
{
    for (size_t i = 0; i < VARIABLES; i++)
        if (strncmp(variable, names[i], strlen(names[i])) == 0)
            return true;
    return false;
}

/* Appends "NAME=VALUE" and a terminating NUL. Does nothing if the value contains a NUL. */
static void add(struct change_variables *variables, size_t name, struct span value)
{
    if (value.size > 0 && memchr(value.data, '\0', value.size) != NULL)
        return;
    bytes_append_span(&variables->text, SPAN_TEXT(names[name]));
    bytes_append_string(&variables->text, value);
}

static void add_number(struct change_variables *variables, size_t name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    add(variables, name, SPAN_TEXT(text));
}

static void add_tags(struct change_variables *variables, size_t name, const struct ca_row *row)
{
    SCOPED(bytes) lines = {0};
    for (uint32_t i = 0; i < row->tag_count; i++) {
        bytes_append(&lines, "\n", i > 0);
        bytes_append(&lines, row->tags[i].data, row->tags[i].size);
    }
    add(variables, name, bytes_span(&lines));
}

static void add_all(struct change_variables *variables, const struct ca_row *row,
                    const char *cursor)
{
    char time[TIME_TEXT_SIZE];
    time_text(row->ts, time);
    add_number(variables, 0, row->id);
    add(variables, 1, SPAN_TEXT(time));
    add_number(variables, 2, row->type);
    add(variables, 3, SPAN_OF(row->key));
    add_tags(variables, 4, row);
    add(variables, 5, SPAN_OF(row->ctype));
    add(variables, 6, SPAN_TEXT(row->removes ? "1" : ""));
    add(variables, 7, SPAN_TEXT(cursor));
}

void change_variables_open(struct change_variables *variables, const struct ca_row *row,
                           const char *cursor)
{
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    variables->at = bytes_zeroed(count + VARIABLES + 1, sizeof *variables->at);
    count = 0;
    for (char **variable = environ; *variable != NULL; variable++)
        if (!is_ours(*variable))
            variables->at[count++] = *variable;
    add_all(variables, row, cursor);
    char *at = (char *)variables->text.data, *end = at + variables->text.size;
    for (; at < end; at += strlen(at) + 1)
        variables->at[count++] = at;
}

void change_variables_close(struct change_variables *variables)
{
    bytes_close(&variables->text);
    bytes_free(variables->at);
    variables->at = NULL;
}
