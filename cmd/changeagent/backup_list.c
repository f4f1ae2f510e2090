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

/* A directory that cannot be searched may be a backup, so it must not be skipped silently. */
static bool may_be_backup(const char *path)
{
    return contains(path, "MANIFEST") || errno == EACCES || contains(path, "state.db");
}

void backup_list_open(struct backup_list *list, const char *path)
{
    struct dirent **entries;
    if (may_be_backup(path) || contains(path, "identity"))
        return;
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return;
    list->paths = (char **)bytes_zeroed((size_t)count + 1, sizeof *list->paths);
    for (int i = 0; i < count; i++) {
        char child[PATH_MAX];
        const char *name = entries[i]->d_name;
        path_join(child, sizeof child, path, name);
        if (*name != '.' && strcmp(name, "lost+found") != 0 && may_be_backup(child))
            list->paths[list->count++] = string_copy(child);
        free(entries[i]);
    }
    free((void *)entries);
}

void backup_list_close(struct backup_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        bytes_free(list->paths[i]);
    bytes_free((void *)list->paths);
    *list = (struct backup_list){0};
}
