#include "storage/file/wal_trim.h"

#include "common/bytes.h"
#include "storage/file/disk_io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SLICE_BYTES = 1 << 20, PATH_BYTES_MAX = 4096 };

/* Copies `size` bytes at offset `at` of `from` to the same offset of `to`, which may be the same
 * file. */
static enum err copy_slice(int from, int to, uint64_t at, size_t size, const char *path)
{
    SCOPED(bytes) slice = {0};
    uint8_t *data = bytes_reserve(&slice, size);
    ssize_t got = pread(from, data, size, (off_t)at);
    if (got < 0)
        return disk_io_refused(errno, "wal_not_read", path);
    if (got != (ssize_t)size)
        return ERR_CORRUPT;
    int cause = disk_io_write(to, SPAN(data, size), at);
    return cause == 0 ? ERR_NONE : disk_io_refused(cause, "wal_not_written", path);
}

static enum err copy(int from, int to, uint64_t size, const char *path)
{
    for (uint64_t at = 0; at < size; at += SLICE_BYTES) {
        size_t slice = size - at < SLICE_BYTES ? (size_t)(size - at) : SLICE_BYTES;
        TRY(copy_slice(from, to, at, slice, path));
    }
    if (ftruncate(to, (off_t)size) != 0 || fdatasync(to) != 0)
        return disk_io_refused(errno, "wal_not_written", path);
    return ERR_NONE;
}

/* ---- public, in header order ---------------------------------------------------------------- */

enum err wal_trim(const char *wal_path, const struct wal_scan *scan)
{
    if (scan->result == WAL_SCAN_ABSENT)
        return ERR_NONE;
    int fd = open(wal_path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return disk_io_refused(errno, "wal_not_opened", wal_path);
    enum err err = copy(fd, fd, scan->committed_bytes, wal_path);
    close(fd);
    return err;
}

enum err wal_trim_save(const char *wal_path)
{
    char path[PATH_BYTES_MAX];
    struct stat about;
    snprintf(path, sizeof path, "%s.damaged", wal_path);
    int from = open(wal_path, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    enum err err = to >= 0 && fstat(from, &about) == 0
                       ? copy(from, to, (uint64_t)about.st_size, path)
                       : disk_io_refused(errno, "wal_not_saved", path);
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return err;
}
