/* parts_hint.h - explains why the name of a large file is not a key. */
#ifndef CMD_CHANGEAGENT_PARTS_HINT_H
#define CMD_CHANGEAGENT_PARTS_HINT_H

#include "client/changeagent.h"

/* Prints a hint on stderr if `key` names a file that is stored in parts. Checks the state at the
 * point `at`, or the current state if `at` is NULL. Overwrites ca_last_error. */
void parts_hint_print(struct ca *ca, const char *command, const char *key, struct ca_point *at);

#endif
