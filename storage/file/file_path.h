/* file_path.h - helpers for the paths of files in one directory, such as a database and its
 * -wal. */
#ifndef STORAGE_FILE_FILE_PATH_H
#define STORAGE_FILE_FILE_PATH_H

#include "common/text.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* Returns the last component of the path, as a pointer into it. */
static inline const char *file_path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Returns DIRECTORY/NAME, which the caller frees. */
static inline char *file_path_new(const char *directory, const char *name)
{
    size_t capacity = strlen(directory) + strlen(name) + 2;
    char *path = bytes_zeroed(1, capacity);
    path_join(path, capacity, directory, name);
    return path;
}

/* Returns true if the file named by `path` plus `suffix` exists. */
static inline bool file_path_exists(const char *path, const char *suffix)
{
    char name[PATH_MAX];
    (void)snprintf(name, sizeof name, "%s%s", path, suffix);
    return access(name, F_OK) == 0;
}

#endif
