/* scratch_io.h - an SQLite VFS for a temporary database that one connection uses.
 *
 * The file is unlinked when it is opened, and never synced. The checksum of each page is kept in
 * memory, so reading a corrupt page fails with SQLITE_CORRUPT. The database must have pages of
 * SCRATCH_PAGE_BYTES, keep its journal in memory, and stay in its first transaction. */
#ifndef STORAGE_FILE_SCRATCH_IO_H
#define STORAGE_FILE_SCRATCH_IO_H

enum { SCRATCH_PAGE_BYTES = 4096 };

/* Returns the name of the VFS. If it could not be registered, opening a file with it fails. */
const char *scratch_io_vfs(void);

#endif
