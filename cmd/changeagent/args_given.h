/* args_given.h - records the flags of a command in the order in which they were given, and combines
 * repeated flags.
 *
 * A flag that is stored as an array keeps each value separately. A flag that is stored as a string
 * has its values joined if verbs.def calls its value "COMMAND", "LIST", "PATTERN" or "A,B". For all
 * remaining flags, the last value wins. */
#ifndef CMD_CHANGEAGENT_ARGS_GIVEN_H
#define CMD_CHANGEAGENT_ARGS_GIVEN_H

#include "cmd/changeagent/verb_table.h"
#include "common/bytes.h"

struct given_flag {
    const struct verb_row *flag;
    const char *value; /* NULL for a command-line flag that takes no value */
    unsigned line;     /* the line in the configuration file, or 0 for a command-line flag */
};

/* A zeroed struct is empty. */
struct args_given {
    struct given_flag *at;
    size_t count;
    char **texts; /* strings that struct args points to */
    size_t text_count;
};

/* Adds a flag. Settings from a file are inserted before all command-line flags. The value is
 * borrowed. */
void args_given_add(struct args_given *given, struct given_flag flag);

/* Returns the first flag at or after `from` that sets the same field of struct args as `flag`, or
 * NULL. */
const struct given_flag *args_given_find(const struct args_given *given, size_t from,
                                         const struct verb_row *flag);

/* Returns a NUL-terminated copy of `text`, which is valid until args_given_close. */
const char *args_given_copy(struct args_given *given, struct span text);

/* Returns the effective value of `flag`: its joined values if it is a flag that is joined (see
 * above), and otherwise its last value. Shell commands are joined into a script that runs each in
 * its own shell, in order, until one fails. */
const char *args_given_join(struct args_given *given, const struct verb_row *flag);

bool args_given_is_command(const struct verb_row *flag);

/* Returns true if repeating the flag adds a value instead of replacing the previous one. */
bool args_given_accumulates(const struct verb_row *flag);

void args_given_close(struct args_given *given);

#endif
