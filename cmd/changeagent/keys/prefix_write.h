/* prefix_write.h - writes the put of rollback or publish, and reports a failure. */
#ifndef CMD_CHANGEAGENT_KEYS_PREFIX_WRITE_H
#define CMD_CHANGEAGENT_KEYS_PREFIX_WRITE_H

#include "operations/prefix_put.h"

/* Writes a put that fits, unless a key under the prefix has changed after `base`, at which the diff
 * was read. Returns EXIT_OK, or the exit code of an error that is reported in the name of
 * `command`. */
int prefix_write(const struct prefix_put *put, struct ca *ca, uint64_t base, const char *command,
                 struct ca_result *result);

#endif
