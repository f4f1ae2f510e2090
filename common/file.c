#include "common/file.h"

#include "common/clock.h"
#include "common/log.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static enum err fail(enum err err, const char *text, const char **reason)
{
    *reason = text;
    return err;
}

static enum err fail_with_errno(const char **reason)
{
    int cause = errno;
    enum err err = cause == ENOENT ? ERR_NOT_FOUND : cause == EACCES ? ERR_DENIED : ERR_IO;
    return fail(err, strerror(cause), reason);
}

static bool repair_mode(int fd, const char *path, mode_t mode)
{
    if ((mode & S_IRWXO) != 0 || fchmod(fd, mode & S_IRWXU) != 0)
        return false;
    log_warn("group_rights_removed", kv_text("path", path),
             kv_text("advice", "this secret key was readable by its group"));
    return true;
}

static enum err check_secret(int fd, const char *path, unsigned flags, const char **reason)
{
    struct stat info;
    if (fstat(fd, &info) != 0)
        return fail_with_errno(reason);
    if (S_ISDIR(info.st_mode))
        return fail(ERR_IO, strerror(EISDIR), reason);
    if (info.st_uid != geteuid() && info.st_uid != 0 && (flags & FILE_ANY_OWNER) == 0)
        return fail(ERR_DENIED,
                    "it belongs to another user; use a copy of your own, with mode 0600", reason);
    mode_t allowed = info.st_uid == 0 ? S_IRWXU | S_IRGRP : S_IRWXU;
    if ((info.st_mode & ACCESSPERMS & ~allowed) == 0)
        return ERR_NONE;
    if ((flags & FILE_REPAIR_MODE) != 0 && repair_mode(fd, path, info.st_mode))
        return ERR_NONE;
    return fail(ERR_DENIED,
                "others may read or change the secret in it; run chmod 600 on it, or give it to "
                "root with mode 0440",
                reason);
}

static enum err read_all(int fd, size_t max, struct bytes *out, const char **reason)
{
    uint8_t *to = bytes_reserve(out, max + 1);
    if (to == NULL)
        return fail(ERR_NOMEM, "out of memory", reason);
    for (size_t size = 0; size <= max;) {
        ssize_t got = read(fd, to + size, max + 1 - size);
        if (got == 0)
            return ERR_NONE;
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return fail_with_errno(reason);
        size += (size_t)got;
        out->size += (size_t)got;
    }
    return fail(ERR_LIMIT, "it is too large; is it the right file?", reason);
}

enum err file_read(const char *path, size_t max, unsigned flags, struct bytes *out,
                   const char **reason)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | ((flags & FILE_NO_WAIT) != 0 ? O_NONBLOCK : 0));
    if (fd < 0)
        return fail_with_errno(reason);
    enum err err = (flags & FILE_SECRET) != 0 ? check_secret(fd, path, flags, reason) : ERR_NONE;
    if (err == ERR_NONE)
        err = read_all(fd, max, out, reason);
    close(fd);
    return err;
}

void file_wipe(struct bytes *content)
{
    if (content->size > 0)
        explicit_bzero(content->data, content->size);
    bytes_close(content);
}

static void close_keeping_errno(int fd)
{
    int cause = errno;
    close(fd);
    errno = cause;
}

ssize_t file_read_start(const char *path, char *text, size_t capacity)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd >= 0 ? read(fd, text, capacity - 1) : -1;
    if (fd >= 0)
        close_keeping_errno(fd);
    text[size > 0 ? size : 0] = '\0';
    return size;
}

static bool create(const char *path, struct span data, mode_t mode, bool syncs)
{
    (void)unlink(path); /* remove any file left by a crash, because its mode may differ */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return false;
    if (file_write_all(fd, data) && (!syncs || fsync(fd) == 0))
        return close(fd) == 0;
    close_keeping_errno(fd);
    return false;
}

enum err file_replace(const char *path, struct span data, mode_t mode, unsigned flags)
{
    char temporary[PATH_MAX];
    bool syncs = (flags & FILE_NO_SYNC) == 0;
    if ((size_t)snprintf(temporary, sizeof temporary, "%s.new", path) >= sizeof temporary) {
        errno = ENAMETOOLONG;
        return ERR_IO;
    }
    if (!create(temporary, data, mode, syncs) || rename(temporary, path) != 0) {
        int cause = errno;
        (void)unlink(temporary);
        errno = cause;
        return ERR_IO;
    }
    if (!syncs || file_sync(dirname(temporary)))
        return ERR_NONE;
    /* Ignore these two errors from syncing the directory: it may be writable but not readable
     * (EACCES), and some file systems cannot sync a directory (EINVAL). */
    return errno == EACCES || errno == EINVAL ? ERR_NONE : ERR_IO;
}

bool file_write_all(int fd, struct span data)
{
    for (size_t done = 0; done < data.size;) {
        ssize_t size = write(fd, data.data + done, data.size - done);
        if (size < 0 && errno != EINTR)
            return false;
        done += size > 0 ? (size_t)size : 0;
    }
    return true;
}

bool file_sync(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool synced = fsync(fd) == 0;
    close_keeping_errno(fd);
    return synced;
}

/* Removes one entry of the walk, and returns 0 or an errno. A directory is entered only if rmdir
 * reports that it is not empty. This keeps the walk out of mount points, for which rmdir reports
 * EBUSY. Comparing device numbers would not work: a bind mount may have the same device as its
 * parent, and files in an overlay report the devices of their layers. */
static int remove_entry(FTS *walk, FTSENT *entry)
{
    if (entry->fts_info == FTS_NS || entry->fts_info == FTS_ERR || entry->fts_info == FTS_DNR)
        return entry->fts_errno;
    if (entry->fts_info != FTS_D && entry->fts_info != FTS_DP)
        return unlink(entry->fts_accpath) == 0 ? 0 : errno;
    int error = rmdir(entry->fts_accpath) == 0 ? 0 : errno;
    if (entry->fts_info == FTS_D && (error == ENOTEMPTY || error == EEXIST))
        return 0;
    if (entry->fts_info == FTS_D)
        (void)fts_set(walk, entry, FTS_SKIP);
    return error;
}

bool file_remove_tree(const char *path)
{
    char *const roots[] = {(char *)(uintptr_t)path, NULL};
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (walk == NULL)
        return errno == ENOENT;
    int error = 0;
    while (error == 0 || error == ENOENT) {
        errno = 0;
        FTSENT *entry = fts_read(walk);
        error = entry != NULL ? remove_entry(walk, entry) : errno;
        if (entry == NULL)
            break;
    }
    (void)fts_close(walk);
    errno = error;
    return error == 0 || error == ENOENT;
}

bool file_shorten_slowly(int fd, off_t size, off_t end, void (*between)(void))
{
    for (size -= FILE_SLICE_BYTES; size > end; size -= FILE_SLICE_BYTES) {
        uint64_t began_us = clock_now_us();
        if (ftruncate(fd, size) != 0 || fsync(fd) != 0)
            return false;
        if (between != NULL)
            between();
        usleep((useconds_t)(clock_now_us() - began_us));
    }
    return true;
}
