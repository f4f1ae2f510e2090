#include "cmd/changeagent/admin/backup_series.h"

#include "cmd/changeagent/admin/node_backup.h"
#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Backups are named so that they sort by time. The names have no colons, because some file systems
 * reject colons. */
#define NAME_FORMAT  "%Y%m%dT%H%M%SZ"
#define NAME_PATTERN "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z"

/* A backup has this name while it is written or removed. */
#define INCOMPLETE ".changeagent-incomplete"

enum { NAME_BYTES = sizeof "20000101T000000Z", HEAD_BYTES = 192 };

/* The cluster and log position of a backup, as read from its manifest. */
struct origin {
    char cluster[33], history[17], index[21];
};

struct series {
    const char *path;
    DIR *entries; /* the open directory; its descriptor holds the flock */
    char incomplete[PATH_MAX];
    char added[NAME_BYTES]; /* the name of the new backup */
    struct origin origin;   /* the origin of the new backup */
};

static bool failed(const char *path)
{
    print_stderr("backup: %s: %s", path, strerror(errno));
    return false;
}

/* Creates the directory if needed, and locks it. Without the lock, a backup that another process is
 * writing would be removed as incomplete. */
static bool open_locked(struct series *series)
{
    if (mkdir(series->path, 0700) != 0 && errno != EEXIST)
        return node_backup_mkdir_failed(series->path);
    series->entries = opendir(series->path);
    if (series->entries == NULL)
        return failed(series->path);
    if (flock(dirfd(series->entries), LOCK_EX | LOCK_NB) == 0)
        return true;
    if (errno != EWOULDBLOCK)
        return failed(series->path);
    print_stderr(
        "backup: %s: another backup is being written to this directory; try again when it is done",
        series->path);
    return false;
}

/* Reads `origin` from the manifest of the subdirectory `name`. Returns false if there is no valid
 * backup manifest. */
static bool read_origin(const struct series *series, const char *name, struct origin *origin)
{
    char path[PATH_MAX], head[HEAD_BYTES];
    snprintf(path, sizeof path, "%s/%s/MANIFEST", series->path, name);
    return file_read_start(path, head, sizeof head) > 0 &&
           sscanf(head, "changeagent snapshot %*u cluster %32s history %16s index %20s",
                  origin->cluster, origin->history, origin->index) == 3;
}

static bool ends_later(const struct origin *one, const struct origin *other)
{
    uint64_t index, other_index;
    return strcmp(one->history, other->history) == 0 && parse_u64(SPAN_TEXT(one->index), &index) &&
           parse_u64(SPAN_TEXT(other->index), &other_index) && index > other_index;
}

/* Returns true if the directory entry `name` is a backup of the same cluster, and is not ahead of
 * the new backup in the log. The name alone is not enough: other programs also use timestamps as
 * names, clusters may share a volume, and a new backup of a lagging node may contain less than an
 * earlier backup. */
static bool is_replaceable(struct series *series, const char *name)
{
    struct stat info;
    struct origin origin;
    return fnmatch(NAME_PATTERN, name, 0) == 0 &&
           fstatat(dirfd(series->entries), name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(info.st_mode) && read_origin(series, name, &origin) &&
           strcmp(origin.cluster, series->origin.cluster) == 0 &&
           !ends_later(&origin, &series->origin);
}

/* Returns the name of the next replaceable backup in directory order, skipping the new backup.
 * Returns NULL at the end. */
static const char *next_name(struct series *series)
{
    const struct dirent *entry;
    while ((entry = readdir(series->entries)) != NULL)
        if (is_replaceable(series, entry->d_name) && strcmp(entry->d_name, series->added) != 0)
            return entry->d_name;
    return NULL;
}

static bool remove_incomplete(const struct series *series)
{
    return file_remove_tree(series->incomplete) || failed(series->incomplete);
}

/* Names the new backup after the current time. If that name is taken, waits a second and
 * retries. */
static void choose_name(struct series *series, char path[PATH_MAX])
{
    for (;; sleep(1)) {
        struct tm utc;
        time_t now = (time_t)(clock_wall_ns(NULL) / 1000000000);
        strftime(series->added, sizeof series->added, NAME_FORMAT, gmtime_r(&now, &utc));
        if (access(path_join(path, PATH_MAX, series->path, series->added), F_OK) != 0)
            return;
    }
}

/* Stores the name of the oldest replaceable backup, and returns the number of such backups. */
static uint64_t find_oldest(struct series *series, char oldest[NAME_BYTES])
{
    uint64_t count = 0;
    rewinddir(series->entries);
    for (const char *name; (name = next_name(series)) != NULL; count++)
        if (count == 0 || strcmp(name, oldest) < 0)
            memcpy(oldest, name, NAME_BYTES);
    return count;
}

static bool remove_oldest(struct series *series, uint64_t keep)
{
    char oldest[NAME_BYTES], path[PATH_MAX];
    if (!file_sync(series->path))
        return failed(series->path);
    if (!read_origin(series, series->added, &series->origin)) {
        print_stderr("backup: %s/%s: the manifest cannot be read, so no backup is deleted",
                     series->path, series->added);
        return false;
    }
    while (find_oldest(series, oldest) >= keep) {
        /* overlayfs cannot rename a lower-layer directory (EXDEV), so remove it in place. */
        if (rename(path_join(path, sizeof path, series->path, oldest), series->incomplete) != 0 &&
            (errno != EXDEV || !file_remove_tree(path)))
            return failed(path);
        if (!remove_incomplete(series))
            return false;
    }
    return true;
}

int backup_series_add(struct ca *ca, const struct args *args, int slot, const char *directory,
                      bool is_current)
{
    struct series series = {.path = directory};
    char path[PATH_MAX];
    int code = EXIT_SYSTEM;
    path_join(series.incomplete, sizeof series.incomplete, directory, INCOMPLETE);
    if (open_locked(&series) && remove_incomplete(&series)) {
        choose_name(&series, path);
        code = node_backup(ca, args, slot, path, series.incomplete);
    }
    if (code == EXIT_OK && !remove_oldest(&series, is_current ? args->keep_count : UINT64_MAX))
        code = EXIT_SYSTEM;
    if (series.entries != NULL)
        closedir(series.entries);
    return code;
}
