/* forms.h - normalizes the alternative ways to write the arguments of a command.
 *
 * A key or prefix may be an argument or a flag, and --since and --until take an id or a time. This
 * file prints nothing; the arguments are parsed in args.h. */
#ifndef CMD_CHANGEAGENT_FORMS_H
#define CMD_CHANGEAGENT_FORMS_H

#include "cmd/changeagent/args.h"

enum { FORMS_WRONG_MAX = 400 };

/* Inserts the values of an ARGUMENT flag into `args->words`, as if they were positional arguments.
 * The first `used` words are the name of the action. Call it before checking the number of words.
 * Returns false with the reason in `wrong`. */
bool forms_insert_words(struct args *args, uint32_t used, char wrong[FORMS_WRONG_MAX]);

/* Moves an argument that stands for --key or --prefix out of the words, and sorts the values of
 * --since and --until into ids and times. Returns false with the reason in `wrong`. */
bool forms_set_flags(struct args *args, char wrong[FORMS_WRONG_MAX]);

#endif
