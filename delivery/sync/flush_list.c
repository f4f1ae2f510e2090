#include "delivery/sync/flush_list.h"

#include <fcntl.h>
#include <unistd.h>

enum { NAMES_MAX = 32 };

static bool sync_at(int directory_fd, const char *name)
{
    int fd = openat(directory_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_synced = fsync(fd) == 0;
    return close(fd) == 0 && is_synced;
}

void flush_list_add(struct flush_list *list, const char *name)
{
    if (++list->count <= NAMES_MAX)
        bytes_append(&list->names, name, strlen(name) + 1);
}

bool flush_list_sync(const struct flush_list *list, int directory_fd)
{
    if (list->count > NAMES_MAX)
        return syncfs(directory_fd) == 0;
    for (size_t at = 0; at < list->names.size;) {
        const char *name = (const char *)list->names.data + at;
        if (!sync_at(directory_fd, name))
            return false;
        at += strlen(name) + 1;
    }
    return true;
}

void flush_list_close(struct flush_list *list)
{
    bytes_close(&list->names);
    list->count = 0;
}
