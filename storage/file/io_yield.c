#include "storage/file/io_yield.h"

#include "common/file.h"
#include "common/worker.h"
#include "storage/file/slow_delete.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    YIELD_BYTES = 64 << 10, /* written between two yields */
    FLUSH_BYTES = 1 << 20   /* written until it is put on the disk */
};

static _Thread_local bool is_background, frees_slowly;
static _Thread_local size_t bytes_since_yield;

/* What this thread has written to a file and not yet put on the disk. */
static _Thread_local struct {
    int fd;
    off_t from, to;
    size_t bytes;
} written;

/* A later fsync has little left to do: it would write tens of megabytes in one go, and every other
 * sync on that disk, also those of the log, would wait for them. */
static bool flush(void)
{
    int result = sync_file_range(written.fd, written.from, written.to - written.from,
                                 SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                                     SYNC_FILE_RANGE_WAIT_AFTER);
    written.bytes = 0;
    if (result == 0 || errno == ENOSYS)
        return true;
    /* Linux reports a failed write once: fsync would not repeat what is returned here. Earlier
     * writes are lost too, so this must not look like a full disk, after which callers retry. */
    errno = EIO;
    return false;
}

static void note(int fd, off_t at, off_t end)
{
    if (written.bytes == 0 || fd != written.fd) {
        written.fd = fd;
        written.from = at;
        written.to = end;
        written.bytes = 0;
    }
    written.from = at < written.from ? at : written.from;
    written.to = end > written.to ? end : written.to;
    written.bytes += (size_t)(end - at);
}

static ssize_t write_page(int fd, const void *data, size_t size, off_t at)
{
    ssize_t done = pwrite(fd, data, size, at);
    if (!is_background || done <= 0)
        return done;
    bytes_since_yield += (size_t)done;
    if (bytes_since_yield >= YIELD_BYTES) {
        bytes_since_yield = 0;
        worker_yield();
    }
    note(fd, at, at + done);
    return written.bytes < FLUSH_BYTES || flush() ? done : -1;
}

/* A WAL that is emptied must lose all frames at once. After a crash, its first frames alone would
 * bring back old versions of some pages. */
static int truncate_file(int fd, off_t end)
{
    struct stat file;
    bool is_slow =
        frees_slowly && end > 0 && fstat(fd, &file) == 0 && file.st_size > end + SLOW_DELETE_BYTES;
    return is_slow && !file_shorten_slowly(fd, file.st_size, end, worker_yield)
               ? -1
               : ftruncate(fd, end);
}

static int close_file(int fd)
{
    struct stat file;
    if (frees_slowly && fstat(fd, &file) == 0 && file.st_nlink == 0)
        (void)file_shorten_slowly(fd, file.st_size, 0, worker_yield);
    return close(fd);
}

void io_yield_install(void)
{
    /* SQLite is built with one of them; setting the other one has no effect. */
    static const char *const names[] = {"pwrite", "pwrite64"};
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    if (vfs == NULL || vfs->iVersion < 3)
        return;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        vfs->xSetSystemCall(vfs, names[i], (sqlite3_syscall_ptr)write_page);
    vfs->xSetSystemCall(vfs, "ftruncate", (sqlite3_syscall_ptr)truncate_file);
    vfs->xSetSystemCall(vfs, "close", (sqlite3_syscall_ptr)close_file);
}

void io_yield_this_thread(void)
{
    is_background = true;
}

void io_yield_free_slowly(bool is_slow)
{
    frees_slowly = is_slow;
}
