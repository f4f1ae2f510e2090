/* paced_io.h - writes and frees large files in chunks, and pauses after each chunk for as long as
 * the chunk took.
 *
 * Without this pacing, the file system writes or frees a whole file in one operation, which blocks
 * every other sync on that disk, including the syncs of a node. ext4 also writes out unsynced data
 * whenever it commits its journal. Temporary databases are therefore flushed in chunks too,
 * although they need not be durable. */
#ifndef CHECKPOINTER_PACED_IO_H
#define CHECKPOINTER_PACED_IO_H

#include "common/err.h"

#include <stdbool.h>
#include <sys/types.h>

/* Hooks SQLite's write calls, so that its output is flushed to disk in chunks. */
void paced_io_install(void);

/* Copies the next chunk. Returns its size, 0 at the end of the file, or -1 with errno set. */
ssize_t paced_io_copy(int from, int to);

/* Like fsync(), but in chunks. Returns false with errno set on failure. */
MUST_USE bool paced_io_sync(int fd);

/* Frees the space of a file that was synced and has been unlinked. Does nothing while another
 * process has it open. */
void paced_io_free(int fd);

#endif
