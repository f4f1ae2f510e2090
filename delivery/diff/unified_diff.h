/* unified_diff.h - PURE: compares two texts line by line. */
#ifndef DELIVERY_DIFF_UNIFIED_DIFF_H
#define DELIVERY_DIFF_UNIFIED_DIFF_H

#include "common/bytes.h"

/* Appends the hunks as `diff -u` prints them, without the two lines that name the files. The work
 * is limited: if more than about 2000 lines differ, all lines from the first to the last difference
 * are shown as replaced. */
void unified_diff(struct span from, struct span to, struct bytes *hunks);

#endif
