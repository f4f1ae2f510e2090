/* suggest.h - suggests a command or flag when the user mistypes one, or uses a command name from
 * another system. */
#ifndef CMD_CHANGEAGENT_SUGGEST_H
#define CMD_CHANGEAGENT_SUGGEST_H

#include "cmd/changeagent/verb_table.h"

/* Returns the command that `word` probably means, or NULL if none is similar. */
const char *suggest_verb(const char *word);

/* Returns the flag that is most similar to `name`, which has `size` bytes, or NULL if none is
 * similar. Searches the flags of `verb`, of `action` (which may be NULL), and the global flags. */
const char *suggest_flag(const struct verb_row *verb, const struct verb_row *action,
                         const char *name, size_t size);

/* Writes the commands that accept the flag `name` to `text`, for example "list, follow". */
void suggest_verbs_of_flag(const char *name, size_t size, char *text, size_t capacity);

#endif
