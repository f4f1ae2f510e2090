#include "cmd/changeagent/verb_table.h"

#include "cmd/changeagent/args.h"
#include "common/bytes.h"

const struct verb_row verb_table[] = {
    {.kind = ROW_VERB, .name = ""},
#define VERB(name, words, sentence)   {ROW_VERB, #name, "", 0, 0, words, sentence},
#define ACTION(name, words, sentence) {ROW_ACTION, name, "", 0, 0, words, sentence},
#define EXAMPLE(line)                 {ROW_EXAMPLE, "", "", 0, 0, "", line},
#define HEADING(title)                {ROW_HEADING, "", "", 0, 0, "", title},
#define FLAG(KIND, name, short, field, has, value, sentence)                               \
    {ROW_##KIND, name,    short, offsetof(struct args, field), offsetof(struct args, has), \
     value,      sentence},
#include "cmd/changeagent/verbs.def"
    {.kind = ROW_VERB, .name = ""},
};

const struct verb_row *const verb_table_end = &verb_table[COUNT_OF(verb_table) - 1];

const struct verb_row *verb_next(const struct verb_row *row)
{
    for (row++; row->kind != ROW_VERB;)
        row++;
    return row < verb_table_end ? row : NULL;
}

const struct verb_row *verb_find(const char *name)
{
    const struct verb_row *verb = verb_next(verb_table);
    while (verb != NULL && strcmp(verb->name, name) != 0)
        verb = verb_next(verb);
    return verb;
}

const struct verb_row *verb_find_implied(const char *action)
{
    bool is_of_node = strcmp(action, "backup") == 0 || strcmp(action, "restore") == 0;
    return is_of_node ? verb_find("node") : NULL;
}

const struct verb_row *verb_next_action(const struct verb_row *row)
{
    for (row++; verb_row_belongs(row);)
        row++;
    return row->kind == ROW_ACTION ? row : NULL;
}

/* `name` consists of words separated by spaces. If the array `words` begins with the same words,
 * returns their number. Otherwise returns 0. */
static uint32_t match_words(const char *name, const char *const *words, uint32_t count)
{
    uint32_t used = 0;
    for (; *name != '\0'; used++) {
        size_t size = strcspn(name, " ");
        if (used == count || strlen(words[used]) != size || memcmp(words[used], name, size) != 0)
            return 0;
        name += size + (name[size] == ' ');
    }
    return used;
}

const struct verb_row *verb_find_action(const struct verb_row *verb, const char *const *words,
                                        uint32_t count, uint32_t *used)
{
    const struct verb_row *action = verb_next_action(verb);
    *used = 0;
    while (action != NULL && (*used = match_words(action->name, words, count)) == 0)
        action = verb_next_action(action);
    return action;
}

static bool has_name(const struct verb_row *row, const char *name, size_t size)
{
    return row->kind >= ROW_SWITCH &&
           ((strlen(row->name) == size && memcmp(row->name, name, size) == 0) ||
            (size == 2 && strlen(row->short_name) == 2 && memcmp(row->short_name, name, 2) == 0));
}

const struct verb_row *verb_find_flag(const struct verb_row *verb, const struct verb_row *action,
                                      const char *name, size_t size)
{
    const struct verb_row *const sections[] = {verb_table, verb, action};
    for (size_t i = 0; i < 3 && sections[i] != NULL; i++)
        for (const struct verb_row *row = sections[i] + 1; verb_row_belongs(row); row++)
            if (has_name(row, name, size))
                return row;
    return NULL;
}

const struct verb_row *verb_find_any_flag(const char *name, size_t size)
{
    for (const struct verb_row *row = verb_table; row < verb_table_end; row++)
        if (has_name(row, name, size))
            return row;
    return NULL;
}
