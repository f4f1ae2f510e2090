/* host.c - loaded by LD_PRELOAD: the host name is TEST_HOST, and the process is killed just before
 * its Nth change to a file if TEST_KILL_AT is N. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count_change(void)
{
    static long count;
    const char *limit = getenv("TEST_KILL_AT");
    if (limit != NULL && ++count == strtol(limit, NULL, 10))
        kill(getpid(), SIGKILL);
}

int gethostname(char *name, size_t size)
{
    const char *host = getenv("TEST_HOST");
    snprintf(name, size, "%s", host != NULL ? host : "host");
    return 0;
}

ssize_t write(int fd, const void *data, size_t size)
{
    struct stat file;
    if (fd > STDERR_FILENO && fstat(fd, &file) == 0 && S_ISREG(file.st_mode))
        count_change();
    return syscall(SYS_write, fd, data, size);
}

int fsync(int fd)
{
    count_change();
    return (int)syscall(SYS_fsync, fd);
}

int rename(const char *from, const char *to)
{
    count_change();
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char *path)
{
    count_change();
    return unlinkat(AT_FDCWD, path, 0);
}
