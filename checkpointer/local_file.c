#include "checkpointer/local_file.h"

#include "checkpointer/paced_io.h"
#include "common/file.h"
#include "common/hash.h"
#include "common/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BLOCK_BYTES = 1 << 20 };

enum err local_file_failed(const char *path)
{
    int number = errno;
    log_error("file_refused", kv_text("file", path), kv_text("reason", strerror(number)));
    return number == ENOENT                       ? ERR_NOT_FOUND
           : number == ENOSPC || number == EDQUOT ? ERR_NOSPACE
                                                  : ERR_IO;
}

/* Copies a file with copy_file_range, so that the two files share blocks if the file system
 * supports sharing. Falls back to read and write if copy_file_range is not supported. Returns false
 * with errno set on failure. */
static bool copy_all(int from, int to)
{
    ssize_t copied;
    do
        copied = paced_io_copy(from, to);
    while (copied > 0);
    if (copied == 0)
        return true;
    if (errno != EXDEV && errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP)
        return false;
    SCOPED(bytes) block = {0};
    uint8_t *at = bytes_reserve(&block, BLOCK_BYTES);
    for (;;) {
        ssize_t size = read(from, at, BLOCK_BYTES);
        if (size <= 0)
            return size == 0;
        if (!file_write_all(to, SPAN(at, (size_t)size)))
            return false;
    }
}

enum err local_file_copy(const char *from, const char *to, mode_t mode)
{
    int in = open(from, O_RDONLY | O_CLOEXEC);
    if (in < 0)
        return local_file_failed(from);
    int out = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    enum err err = out >= 0 && copy_all(in, out) ? ERR_NONE : local_file_failed(to);
    close(in);
    if (out >= 0 && close(out) != 0 && err == ERR_NONE)
        err = local_file_failed(to);
    return err;
}

enum err local_file_sync(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enum err err = fd >= 0 && paced_io_sync(fd) ? ERR_NONE : local_file_failed(path);
    if (fd >= 0)
        close(fd);
    return err;
}

enum err local_file_sum(const char *path, uint8_t sha256[32], uint64_t *bytes)
{
    struct sha256_state state;
    SCOPED(bytes) block = {0};
    uint8_t *at = bytes_reserve(&block, BLOCK_BYTES);
    ssize_t size;
    *bytes = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? ERR_NOT_FOUND : local_file_failed(path);
    sha256_begin(&state);
    while ((size = read(fd, at, BLOCK_BYTES)) > 0) {
        sha256_add(&state, SPAN(at, (size_t)size));
        *bytes += (uint64_t)size;
    }
    sha256_end(&state, sha256);
    enum err err = size == 0 ? ERR_NONE : local_file_failed(path);
    close(fd);
    return err;
}

enum err local_file_make_parents(const char *path)
{
    char parent[LOCAL_PATH_MAX];
    snprintf(parent, sizeof parent, "%s", path);
    for (char *slash = strchr(parent + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(parent, 0777) != 0 && errno != EEXIST)
            return local_file_failed(parent);
        *slash = '/';
    }
    return ERR_NONE;
}

static bool remove_at(int directory, const char *name)
{
    int fd = openat(directory, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    bool done = unlinkat(directory, name, 0) == 0;
    int number = errno;
    if (fd >= 0) {
        paced_io_free(fd);
        close(fd);
    }
    errno = number;
    return done;
}

bool local_file_remove(const char *path)
{
    return remove_at(AT_FDCWD, path);
}

void local_file_remove_others(const char *directory, const char *name)
{
    DIR *open = opendir(directory);
    struct dirent *entry;
    while (open != NULL && (entry = readdir(open)) != NULL)
        if (name == NULL || strcmp(entry->d_name, name) != 0)
            (void)remove_at(dirfd(open), entry->d_name); /* fails for directories, as intended */
    if (open != NULL)
        closedir(open);
}
