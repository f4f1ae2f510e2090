/* file_name.h - PURE: decides whether a key can be the name of a file in a synced directory. */
#ifndef DELIVERY_SYNC_FILE_NAME_H
#define DELIVERY_SYNC_FILE_NAME_H

#include "common/bytes.h"

/* `name` is the key without its prefix. Returns NULL if it is a relative path that stays inside the
 * directory and is the only spelling of that path. Otherwise returns a description of the problem,
 * worded to follow "a key " in an error message. Conflicts between two keys are found in
 * version_tree.c. */
const char *file_name_problem(struct span name);

#endif
