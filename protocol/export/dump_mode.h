/* dump_mode.h - makes a dump with a private value readable only by its owner. */
#ifndef PROTOCOL_EXPORT_DUMP_MODE_H
#define PROTOCOL_EXPORT_DUMP_MODE_H

#include "protocol/log/change.h"

#include <stdio.h>

/* Call it before `change` is written. It leaves pipes and devices alone. If the mode cannot be set,
 * the dump is still worth having, so it only warns on stderr, unless `*has_warned`. */
void dump_mode_restrict(FILE *file, const struct change *change, bool *has_warned);

#endif
