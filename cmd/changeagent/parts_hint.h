/* parts_hint.h - tells the user when a key was not found because it names a large file, which is
 * stored in parts under other keys. */
#ifndef CMD_CHANGEAGENT_PARTS_HINT_H
#define CMD_CHANGEAGENT_PARTS_HINT_H

#include "client/changeagent.h"

/* Prints a hint on stderr if `key` names a file that is stored in parts. Checks the state at the
 * point `at`, or the current state if `at` is NULL. Overwrites ca_last_error. */
void parts_hint_print(struct ca *ca, const char *command, const char *key, struct ca_point *at);

#endif
