/* read_ahead.h - brings a whole file into the cache of the operating system, in large reads.
 *
 * SQLite reads the pages of a table in the order of its B-tree. If rows have overflow pages, the
 * kernel does not recognize these reads as sequential, so each uncached page costs one wait for the
 * disk. */
#ifndef STORAGE_FILE_READ_AHEAD_H
#define STORAGE_FILE_READ_AHEAD_H

#include <stdint.h>

/* Starts to read the file whose name is `path` followed by `suffix`, and may return before that is
 * done. Stops when *budget, in bytes, is used up. Errors are ignored, because the caller's later
 * reads will report them. The file must not be open in SQLite (S9 in
 * docs/internals/guarantees.md). */
void read_ahead_file(const char *path, const char *suffix, uint64_t *budget);

#endif
