/* verb_table.h - the table of verbs.def: verbs, their actions, and the flags that each takes.
 *
 * What a verb does is in the file of that verb. Values of flags are read in args.h. */
#ifndef CMD_CHANGEAGENT_VERB_TABLE_H
#define CMD_CHANGEAGENT_VERB_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Flags are the kinds from ROW_SWITCH on; verbs.def describes them. */
enum verb_row_kind {
    ROW_VERB,
    ROW_ACTION,
    ROW_EXAMPLE, /* its sentence is the example */
    ROW_HEADING, /* its sentence is the title of the flags that follow */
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
    const char *name, *short_name; /* "--limit" of a flag; "": it has no short name */
    size_t offset, has_offset;     /* of a flag: its value in struct args, and its has_… */
    const char *value;             /* word for the value of a flag; the arguments of a verb */
    const char *sentence;
};

/* The rows of verbs.def in its order. The first one is a verb without a name, for the flags of
 * every verb; so is the last one, as the end. What belongs to a verb or an action stands behind it,
 * up to the next one: verb_row_belongs is false there. */
extern const struct verb_row verb_table[];
extern const struct verb_row *const verb_table_end; /* the last one */

static inline bool verb_row_belongs(const struct verb_row *row)
{
    return row->kind > ROW_ACTION;
}

/* The verb of this name; NULL: there is none. */
const struct verb_row *verb_find(const char *name);

/* Returns the verb whose action may be typed without it, as in `changeagent restore`, or NULL. */
const struct verb_row *verb_find_implied(const char *action);

/* The next verb; NULL: there is none. */
const struct verb_row *verb_next(const struct verb_row *row);

/* The first action of a verb, or the one behind an action; NULL: there is none. */
const struct verb_row *verb_next_action(const struct verb_row *row);

/* The action that the words begin with; NULL: the verb has no such action. `used` gets how many of
 * the words are its name. */
const struct verb_row *verb_find_action(const struct verb_row *verb, const char *const *words,
                                        uint32_t count, uint32_t *used);

/* A flag by its long or short name, which need not end with NUL; NULL: neither the verb nor its
 * action takes it. `action` may be NULL. */
const struct verb_row *verb_find_flag(const struct verb_row *verb, const struct verb_row *action,
                                      const char *name, size_t size);

/* The same for the flags of any verb. Whether a flag has a value is the same in all of them. */
const struct verb_row *verb_find_any_flag(const char *name, size_t size);

#endif
