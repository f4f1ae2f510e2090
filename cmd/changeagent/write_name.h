/* write_name.h - formats and parses write ids, as used by `put --write`. The text consists of the
 * two fields of struct ca_write: `txid` in hex, a dot, and `born` in decimal. */
#ifndef CMD_CHANGEAGENT_WRITE_NAME_H
#define CMD_CHANGEAGENT_WRITE_NAME_H

#include "client/changeagent.h"

#define WRITE_NAME_FORM "a write id consists of 32 hex digits, a dot and a number"

enum { WRITE_NAME_MAX = 32 + 1 + 20 + 1 }; /* including the terminating NUL */

void write_name_print(const struct ca_write *write, char text[WRITE_NAME_MAX]);

/* Parses a write id. Returns false if the text is not a valid write id. */
bool write_name_parse(const char *text, struct ca_write *write);

/* Prints on stderr how to retry, look up or abort a failed write, if a retry can help. */
void write_name_explain(const struct ca_result *result);

#endif
