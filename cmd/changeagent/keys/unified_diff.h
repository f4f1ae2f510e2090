/* unified_diff.h - compares two texts line by line, by running diff(1). */
#ifndef CMD_CHANGEAGENT_KEYS_UNIFIED_DIFF_H
#define CMD_CHANGEAGENT_KEYS_UNIFIED_DIFF_H

#include "common/bytes.h"

/* Appends the hunks, without the two lines that name the files. Returns false if diff(1) is not
 * installed or has failed. */
bool unified_diff(struct span from, struct span to, struct bytes *hunks);

#endif
