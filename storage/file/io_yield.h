/* io_yield.h - lets other threads run, and other files sync, while SQLite writes many pages for a
 * background thread.
 *
 * A checkpoint or a large commit writes a thousand pages in one call. SQLite allows to replace its
 * system calls (xSetSystemCall): in a background thread, pwrite yields every 64 KiB, and puts
 * each megabyte on the disk. */
#ifndef STORAGE_FILE_IO_YIELD_H
#define STORAGE_FILE_IO_YIELD_H

/* Call once, before the process opens its first database. */
void io_yield_install(void);

/* Makes the calling thread a background thread. */
void io_yield_this_thread(void);

/* While this is on, SQLite frees space in steps (slow_delete.h) when this thread shortens a file,
 * or closes one that is deleted. Nobody else may be reading such a deleted file. */
void io_yield_free_slowly(bool is_slow);

#endif
