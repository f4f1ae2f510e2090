/* print_name.h - prints keys, prefixes and tags, quoting them where distinct names would otherwise
 * look alike.
 *
 * A name is shown as it is, unless it is empty, begins with a quote, has a space at either end or
 * two in a row, or contains a character that cannot be seen. Such a name is put in double quotes.
 * Inside the quotes, " and \ are escaped with a backslash, an invisible character is written like
 * \u{200b}, and an invalid UTF-8 byte like \xff. */
#ifndef CMD_CHANGEAGENT_PRINT_NAME_H
#define CMD_CHANGEAGENT_PRINT_NAME_H

#include "common/bytes.h"

#include <stdio.h>

/* Returns true if the name contains a character that cannot be seen, or is not UTF-8. */
bool print_name_has_hidden(struct span name);

void print_name_append(struct bytes *out, struct span name);
void print_name(FILE *file, struct span name);

#endif
