#include "storage/file/read_ahead.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The file is requested in steps, because Linux truncates each request to the disk's read-ahead
 * window. STEP_BYTES is the default size of that window. */
enum { STEP_BYTES = 128 << 10 };

void read_ahead_file(const char *path, const char *suffix, uint64_t *budget)
{
    char name[PATH_MAX];
    struct stat file;
    if (snprintf(name, sizeof name, "%s%s", path, suffix) >= PATH_MAX)
        return;
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    off_t size = fstat(fd, &file) == 0 ? file.st_size : 0;
    for (off_t at = 0; at < size && *budget >= STEP_BYTES; at += STEP_BYTES) {
        (void)posix_fadvise(fd, at, STEP_BYTES, POSIX_FADV_WILLNEED);
        *budget -= STEP_BYTES;
    }
    close(fd);
}
