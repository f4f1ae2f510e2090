/* forms.h - normalizes the alternative ways to write the arguments of a command.
 *
 * A key or prefix may be an argument or a flag, and --since and --until take an id or a time. This
 * file prints nothing; the arguments are parsed in args.h. */
#ifndef CMD_CHANGEAGENT_FORMS_H
#define CMD_CHANGEAGENT_FORMS_H

#include "cmd/changeagent/args.h"

enum { FORMS_WRONG_MAX = 400 };

/* Handles a flag that may be given instead of a positional argument (kind ARGUMENT in verbs.def),
 * by inserting its values into `args->words` at that argument's position. The first `used` words
 * are the name of the subcommand. Call it before checking the number of words. Returns false with
 * the reason in `wrong`. */
bool forms_insert_words(struct args *args, uint32_t used, char wrong[FORMS_WRONG_MAX]);

/* Moves a positional key or prefix from `args->words` to `args->key` or `args->prefix`. Also parses
 * each of --since and --until as either a change id or a time. Returns false with the reason in
 * `wrong`. */
bool forms_set_flags(struct args *args, char wrong[FORMS_WRONG_MAX]);

#endif
