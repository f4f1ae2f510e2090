/* joined_io.h - an SQLite VFS that joins the reads and writes of adjacent pages.
 *
 * SQLite makes two system calls for each page that it appends to a WAL, and two more when it copies
 * the page into the database. These calls cost several times as much as moving the bytes.
 *
 * A write is buffered only if SQLite is certain to call the VFS again before it relies on the data,
 * so that the later call can report a write error. This condition holds for WAL writes before the
 * commit frame, and for database writes during a checkpoint that ends with a sync. The files have
 * the same content as without this VFS. */
#ifndef STORAGE_FILE_JOINED_IO_H
#define STORAGE_FILE_JOINED_IO_H

/* Returns the name of the VFS. The first call registers it as a wrapper around the default VFS. Use
 * this VFS only for a connection that is the sole writer of its database. */
const char *joined_io_vfs(void);

#endif
