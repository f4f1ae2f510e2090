#include "cmd/changeagent/backup_list.h"

#include "common/bytes.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static bool contains(const char *directory, const char *name)
{
    char path[PATH_MAX];
    return access(path_join(path, sizeof path, directory, name), F_OK) == 0;
}

/* Returns true if the directory contains MANIFEST or state.db. Also returns true if access is
 * denied, so that an unreadable backup is not skipped silently. */
static bool may_be_backup(const char *path)
{
    return contains(path, "MANIFEST") || errno == EACCES || contains(path, "state.db");
}

static int compare_paths(const void *one, const void *other)
{
    return strcmp(*(char *const *)one, *(char *const *)other);
}

void backup_list_open(struct backup_list *list, const char *path)
{
    struct bytes paths = {0};
    DIR *entries = may_be_backup(path) || contains(path, "identity") ? NULL : opendir(path);
    if (entries == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        char child[PATH_MAX];
        const char *name = entry->d_name;
        path_join(child, sizeof child, path, name);
        if (*name == '.' || strcmp(name, "lost+found") == 0 || !may_be_backup(child))
            continue;
        char *copy = string_copy(child);
        bytes_append(&paths, (const void *)&copy, sizeof copy);
    }
    closedir(entries);
    *list = (struct backup_list){(char **)paths.data, paths.size / sizeof *list->paths};
    if (list->count > 1)
        qsort((void *)list->paths, list->count, sizeof *list->paths, compare_paths);
}

void backup_list_close(struct backup_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        bytes_free(list->paths[i]);
    bytes_free((void *)list->paths);
    *list = (struct backup_list){0};
}
