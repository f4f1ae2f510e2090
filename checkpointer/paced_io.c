#include "checkpointer/paced_io.h"

#include "common/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WRITE_BYTES = 1 << 20, FREE_BYTES = 8 << 20 };

static void rest_since(uint64_t begin_us)
{
    usleep((useconds_t)(clock_now_us() - begin_us));
}

/* Writes a range of a file to disk, and then pauses. */
static bool flush(int fd, off_t from, off_t to)
{
    uint64_t begin_us = clock_now_us();
    /* An error must be returned here: Linux reports a write error only once, so a later fsync()
     * would succeed. */
    if (sync_file_range(fd, from, to - from,
                        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                            SYNC_FILE_RANGE_WAIT_AFTER) != 0 &&
        errno != ENOSYS)
        return false;
    rest_since(begin_us);
    return true;
}

/* ---- what SQLite writes -----------------------------------------------------------------------
 */

/* The unflushed range of the most recently written file. */
static struct {
    int fd;
    off_t from, to;
    size_t bytes;
} written;

static ssize_t write_page(int fd, const void *data, size_t size, off_t at)
{
    ssize_t done = pwrite(fd, data, size, at);
    if (done <= 0)
        return done;
    if (written.bytes == 0 || fd != written.fd) {
        written.fd = fd;
        written.from = written.to = at;
        written.bytes = 0;
    }
    written.from = at < written.from ? at : written.from;
    written.to = at + done > written.to ? at + done : written.to;
    written.bytes += (size_t)done;
    if (written.bytes < WRITE_BYTES)
        return done;
    written.bytes = 0;
    return flush(fd, written.from, written.to) ? done : -1;
}

void paced_io_install(void)
{
    /* SQLite is built to use one of these calls; overriding the other has no effect. */
    static const char *const names[] = {"pwrite", "pwrite64"};
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    for (size_t i = 0; vfs != NULL && vfs->iVersion >= 3 && i < sizeof names / sizeof *names; i++)
        vfs->xSetSystemCall(vfs, names[i], (sqlite3_syscall_ptr)write_page);
}

/* ---- whole files ------------------------------------------------------------------------------
 */

ssize_t paced_io_copy(int from, int to)
{
    off_t at = lseek(to, 0, SEEK_CUR);
    ssize_t copied = copy_file_range(from, NULL, to, NULL, WRITE_BYTES, 0);
    return copied <= 0 || flush(to, at, at + copied) ? copied : -1;
}

bool paced_io_sync(int fd)
{
    struct stat stat;
    if (fstat(fd, &stat) != 0)
        return false;
    for (off_t at = 0; at < stat.st_size; at += WRITE_BYTES)
        if (!flush(fd, at, at + WRITE_BYTES))
            return false;
    return fsync(fd) == 0;
}

void paced_io_free(int fd)
{
    struct stat stat;
    bool is_ours = fstat(fd, &stat) == 0 && stat.st_nlink == 0 &&
                   /* Fails if another process has the file open. */
                   fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
    while (is_ours && stat.st_size > FREE_BYTES) {
        uint64_t begin_us = clock_now_us();
        stat.st_size -= FREE_BYTES;
        is_ours = ftruncate(fd, stat.st_size) == 0 && fsync(fd) == 0;
        rest_since(begin_us);
    }
}
