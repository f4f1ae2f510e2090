#include "common/temporary_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TRIES = 100 };

static const char *directory(void)
{
    const char *given = getenv("TMPDIR");
    return given != NULL && *given != '\0' ? given : "/var/tmp";
}

/* Falls back to a named file if the file system does not support O_TMPFILE, or if /proc, which is
 * needed to name the file later, is not available. */
enum err temporary_file_open(struct temporary_file *file)
{
    *file = (struct temporary_file){.fd = -1};
    if (access("/proc/self/fd", X_OK) == 0)
        file->fd = open(directory(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (file->fd >= 0)
        return ERR_NONE;
    snprintf(file->path, sizeof file->path, "%s/changeagent-XXXXXX", directory());
    file->fd = mkostemp(file->path, O_CLOEXEC);
    file->has_name = file->fd >= 0;
    return file->has_name ? ERR_NONE : ERR_IO;
}

/* Tries several names, because another process may already have taken a name. */
enum err temporary_file_name(struct temporary_file *file)
{
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file->fd);
    for (int try = 0; try < TRIES && !file->has_name; try++) {
        snprintf(file->path, sizeof file->path, "%s/changeagent-%d-%d-%d", directory(),
                 (int)getpid(), file->fd, try);
        file->has_name = linkat(AT_FDCWD, link, AT_FDCWD, file->path, AT_SYMLINK_FOLLOW) == 0;
        if (!file->has_name && errno != EEXIST)
            return ERR_IO;
    }
    return file->has_name ? ERR_NONE : ERR_IO;
}

void temporary_file_close(struct temporary_file *file)
{
    if (file->has_name)
        (void)unlink(file->path);
    if (file->fd >= 0)
        close(file->fd);
    *file = (struct temporary_file){.fd = -1};
}
