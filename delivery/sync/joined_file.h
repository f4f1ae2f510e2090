/* joined_file.h - reassembles a large file that is stored in parts, one per key. The parts are read
 * from the local copy and its overlay (overlay.h).
 *
 * Only one part is in memory at a time. The keys of the parts, and the index that lists the parts,
 * are described in delivery/format/split_file.h. */
#ifndef DELIVERY_SYNC_JOINED_FILE_H
#define DELIVERY_SYNC_JOINED_FILE_H

#include "delivery/sync/sqlite_file.h"
#include "delivery/format/split_file.h"

/* Writes the parts of a large file to `fd`. `name` is the file's name, including the key prefix.
 * Returns ERR_CONFIG if a part is missing or the result does not match the index, ERR_ABORTED after
 * a stop signal, ERR_IO, or the errors of sqlite_file.h. */
MUST_USE enum err joined_file_write(struct sqlite_file *database, struct span name,
                                    const struct split_index *index, int fd);

/* Reads `fd` to its end, and returns true if the data has the SHA-256 recorded in the index. */
bool joined_file_equals(const struct split_index *index, int fd);

#endif
