/* write_name.h - the name of a write, which `put --write` takes: its txid in hex, a dot, and
 * `born`. */
#ifndef CMD_CHANGEAGENT_WRITE_NAME_H
#define CMD_CHANGEAGENT_WRITE_NAME_H

#include "client/changeagent.h"

#define WRITE_NAME_FORM "a write id consists of 32 hex digits, a dot and a number"

enum { WRITE_NAME_MAX = 32 + 1 + 20 + 1 }; /* with a NUL */

void write_name_print(const struct ca_write *write, char text[WRITE_NAME_MAX]);

/* False: it is not a name. */
bool write_name_parse(const char *text, struct ca_write *write);

/* Tells on stderr how to go on with a write that failed, if a retry can help. */
void write_name_explain(const struct ca_result *result);

#endif
