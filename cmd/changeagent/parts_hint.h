/* parts_hint.h - explains why the name of a large file is not a key. */
#ifndef CMD_CHANGEAGENT_PARTS_HINT_H
#define CMD_CHANGEAGENT_PARTS_HINT_H

#include "client/changeagent.h"

/* Prints a line on stderr if `key` names a file that is stored in parts at `at`, or at present if
 * that is NULL. Replaces ca_last_error. */
void parts_hint_print(struct ca *ca, const char *command, const char *key, struct ca_point *at);

#endif
