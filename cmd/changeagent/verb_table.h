/* verb_table.h - the table generated from verbs.def: the commands ("verbs"), their subcommands
 * ("actions"), and their flags.
 *
 * Each command is implemented in its own file. See args.h for how flag values are parsed. */
#ifndef CMD_CHANGEAGENT_VERB_TABLE_H
#define CMD_CHANGEAGENT_VERB_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ROW_SWITCH and all later kinds are flags; verbs.def describes them. */
enum verb_row_kind {
    ROW_VERB,
    ROW_ACTION,
    ROW_EXAMPLE, /* `sentence` is the example */
    ROW_HEADING, /* `sentence` is the title of the flags that follow */
    ROW_SWITCH,
    ROW_TEXT,
    ROW_NAME,
    ROW_NUMBER,
    ROW_ANY_NUMBER,
    ROW_COUNT,
    ROW_LIST,
    ROW_TAGS,
    ROW_TERMS,
    ROW_ENDPOINTS,
    ROW_DURATION,
    ROW_ARGUMENT,
};

struct verb_row {
    enum verb_row_kind kind;
    const char *name, *short_name; /* for example "--limit"; `short_name` is "" if there is none */
    /* For a flag, `offset` locates its value in struct args. For a ROW_ANY_NUMBER flag,
     * `has_offset` locates the bool that records whether the flag was given. */
    size_t offset, has_offset;
    /* The placeholder for a flag's value, or a command's arguments. */
    const char *value;
    const char *sentence;
};

/* The rows of verbs.def, in order. The first row is an unnamed command that holds the global flags,
 * and the last row is an unnamed command that ends the table. Each command or action is followed by
 * its flags, examples and headings, for which verb_row_belongs returns true. */
extern const struct verb_row verb_table[];
extern const struct verb_row *const verb_table_end; /* the last row */

static inline bool verb_row_belongs(const struct verb_row *row)
{
    return row->kind > ROW_ACTION;
}

/* Returns the command with this name, or NULL. */
const struct verb_row *verb_find(const char *name);

/* Returns the command that may be omitted before `action`, or NULL. For example, `changeagent
 * restore` implies the command node. */
const struct verb_row *verb_find_implied(const char *action);

/* Returns the next command after `row`, or NULL. */
const struct verb_row *verb_next(const struct verb_row *row);

/* Returns the first action if `row` is a command, or the next action if `row` is an action. Returns
 * NULL if the command has no more actions. */
const struct verb_row *verb_next_action(const struct verb_row *row);

/* Returns the action of `verb` whose name matches the start of `words`, or NULL. Sets `*used` to
 * the number of words in that name. */
const struct verb_row *verb_find_action(const struct verb_row *verb, const char *const *words,
                                        uint32_t count, uint32_t *used);

/* Finds a flag by its long or short name, which need not be NUL-terminated. Searches the global
 * flags and the flags of `verb` and of `action`, which may be NULL. Returns NULL if there is no
 * match. */
const struct verb_row *verb_find_flag(const struct verb_row *verb, const struct verb_row *action,
                                      const char *name, size_t size);

/* Like verb_find_flag, but searches all commands and returns the first match. This is enough to
 * tell whether the flag takes a value, because flags with the same name either all take a value or
 * all take none. */
const struct verb_row *verb_find_any_flag(const char *name, size_t size);

#endif
