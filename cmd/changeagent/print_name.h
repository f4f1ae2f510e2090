/* print_name.h - shows keys, prefixes and tags so that different ones look different.
 *
 * A name is shown as it is, unless it is empty, begins with a quote, has a space at either end or
 * two in a row, or contains a character that cannot be seen. It is then put in double quotes, with
 * \" and \\, \u{200b} for such a character, and \xff for a byte that is not UTF-8. */
#ifndef CMD_CHANGEAGENT_PRINT_NAME_H
#define CMD_CHANGEAGENT_PRINT_NAME_H

#include "common/bytes.h"

#include <stdio.h>

/* Returns true if the name contains a character that cannot be seen, or is not UTF-8. */
bool print_name_has_hidden(struct span name);

void print_name_append(struct bytes *out, struct span name);
void print_name(FILE *file, struct span name);

#endif
