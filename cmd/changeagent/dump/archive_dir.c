#include "cmd/changeagent/dump/archive_dir.h"
#include "client/program/print_text.h"

#include "common/bytes.h"
#include "common/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static bool failed(const struct archive_dir *archive, const char *what)
{
    print_stderr("%s: %s: %s", archive->verb, archive->path, what);
    return false;
}

/* False: the name is not exactly one that an archive would use. */
static bool read_name(const char *name, uint64_t *first)
{
    char again[64];
    *first = strtoull(name, NULL, 10);
    snprintf(again, sizeof again, ARCHIVE_NAME, (unsigned long long)*first);
    return *first > 0 && strcmp(name, again) == 0;
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static bool list(struct archive_dir *archive)
{
    DIR *dir = opendir(archive->path);
    struct bytes found = {0};
    struct dirent *entry;
    uint64_t first;
    if (dir == NULL)
        return failed(archive, strerror(errno));
    while ((entry = readdir(dir)) != NULL)
        if (read_name(entry->d_name, &first))
            bytes_append(&found, &first, sizeof first);
    closedir(dir);
    archive->count = (uint32_t)(found.size / sizeof first);
    archive->first_ids = bytes_zeroed(archive->count + 1, sizeof first);
    if (found.size > 0)
        memcpy(archive->first_ids, found.data, found.size);
    bytes_close(&found);
    qsort(archive->first_ids, archive->count, sizeof first, compare);
    return true;
}

/* Creates the directory if it is missing, and makes that durable. */
static bool make(const struct archive_dir *archive)
{
    char parent[ARCHIVE_PATH_MAX];
    if (mkdir(archive->path, 0700) != 0)
        return errno == EEXIST ? true : failed(archive, strerror(errno));
    snprintf(parent, sizeof parent, "%s/..", archive->path);
    return file_sync(parent) ? true : failed(archive, strerror(errno));
}

static bool lock(struct archive_dir *archive)
{
    if (!make(archive))
        return false;
    archive->lock = open(archive->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (archive->lock < 0)
        return failed(archive, strerror(errno));
    if (flock(archive->lock, LOCK_EX | LOCK_NB) != 0)
        return failed(archive, errno == EWOULDBLOCK
                                   ? "another archive command is using this directory"
                                   : strerror(errno));
    return true;
}

bool archive_dir_open(struct archive_dir *archive, const char *verb, const char *path)
{
    *archive = (struct archive_dir){.verb = verb, .path = path};
    return list(archive);
}

bool archive_dir_open_locked(struct archive_dir *archive, const char *verb, const char *path)
{
    *archive = (struct archive_dir){.verb = verb, .path = path};
    return lock(archive) && list(archive);
}

void archive_dir_close(struct archive_dir *archive)
{
    if (archive->lock > 0)
        close(archive->lock);
    bytes_free(archive->first_ids);
    *archive = (struct archive_dir){0};
}

const char *archive_dir_file(const struct archive_dir *archive, uint64_t first,
                             char path[ARCHIVE_PATH_MAX])
{
    snprintf(path, ARCHIVE_PATH_MAX, "%s/" ARCHIVE_NAME, archive->path, (unsigned long long)first);
    return path;
}

bool archive_dir_sync(const struct archive_dir *archive)
{
    return fsync(archive->lock) == 0 ? true : failed(archive, strerror(errno));
}
