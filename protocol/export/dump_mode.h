/* dump_mode.h - restricts a dump file to its owner if the dump contains a private value. */
#ifndef PROTOCOL_EXPORT_DUMP_MODE_H
#define PROTOCOL_EXPORT_DUMP_MODE_H

#include "protocol/log/change.h"

#include <stdio.h>

/* Removes the group's and others' permissions from `file` if `change` is private. Call this before
 * writing the change. Pipes and devices are left unchanged. A failure to set the mode only causes a
 * warning on stderr, because the dump is still useful. The warning sets `*has_warned`, which
 * suppresses further warnings. */
void dump_mode_restrict(FILE *file, const struct change *change, bool *has_warned);

#endif
