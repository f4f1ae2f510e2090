/* shim.c - makes calls of a program to the disk fail; loaded by LD_PRELOAD.
 *
 *   FAULT_DIR=PREFIX             only files below it count
 *   FAULT_CALL=NAME:NTH:HOW      the NTH call of NAME fails: write, sync, open, rename, unlink,
 *                                truncate, read; HOW is EIO, ENOSPC, EDQUOT, or SHORT: half of it
 *                                is written, and the next write fails with ENOSPC. With a + behind
 *                                HOW every later one fails too. HANG: it does not fail, it takes
 *                                longer than a neighbour waits for a word. STUCK: it never returns.
 *                                STOP: the process stops before the call, for a power cut
 *   FAULT_FILE=PATTERN           FAULT_CALL counts only the calls whose path matches
 *   FAULT_AFTER=TEXT             FAULT_CALL counts only after the program has logged this text
 *   FAULT_PAGE=NAME:AT[:HOW]     the 4 KiB page at byte AT of files whose name is like NAME (a
 *                                pattern as in a shell) is bad: without HOW reads of it fail with
 *                                EIO, always; ENOSPC: the first four writes of it fail so; SHORT:
 *                                they are written to the middle of it, and then ENOSPC
 *   FAULT_NOTE=PATH              this file is made when the first fault has struck. It has
 *                                the size of stderr at that moment, and the path of a FAULT_CALL
 *   FAULT_ARMED=PATH             FAULT_CALL counts only while this file exists, and the fault
 *                                removes it unless it has a +, so a restarted process does not
 *                                fail again
 *   FAULT_LOW=PATH               while this file exists, statvfs reports 220 MiB of free space
 *
 * What is not below FAULT_DIR, and sockets and pipes, goes its way. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { FDS_MAX = 4096, NAME_MAX_BYTES = 256, PAGE_BYTES = 4096, BAD_WRITES = 4 };

static struct {
    const char *directory, *note, *armed, *low, *file, *after;
    char call[16], how[16], name[NAME_MAX_BYTES], page_how[16];
    long nth;
    uint64_t page_at;
    bool sticky;
} plan;

static atomic_long counted;
static atomic_int bad_writes;
static atomic_bool has_logged;
static atomic_bool full;              /* after a SHORT: the next write fails */
static _Atomic char watched[FDS_MAX]; /* 1: below the directory, 2: and has the bad page */

static void read_page(const char *text)
{
    unsigned long long at;
    if (text != NULL && sscanf(text, "%255[^:]:%llu:%15s", plan.name, &at, plan.page_how) >= 2)
        plan.page_at = at;
}

__attribute__((constructor)) static void read_plan(void)
{
    const char *call = getenv("FAULT_CALL");
    plan.directory = getenv("FAULT_DIR");
    plan.note = getenv("FAULT_NOTE");
    plan.armed = getenv("FAULT_ARMED");
    plan.file = getenv("FAULT_FILE");
    plan.after = getenv("FAULT_AFTER");
    plan.low = getenv("FAULT_LOW");
    read_page(getenv("FAULT_PAGE"));
    if (call != NULL && sscanf(call, "%15[^:]:%ld:%15s", plan.call, &plan.nth, plan.how) == 3) {
        char *plus = strchr(plan.how, '+');
        plan.sticky = plus != NULL;
        if (plus != NULL)
            *plus = '\0';
    }
}

static void note_fault(const char *path)
{
    int fd = plan.note
                 ? (int)syscall(SYS_openat, AT_FDCWD, plan.note, O_CREAT | O_EXCL | O_WRONLY, 0600)
                 : -1;
    if (fd < 0)
        return;
    struct stat log;
    dprintf(fd, "%lld %s", fstat(STDERR_FILENO, &log) == 0 ? (long long)log.st_size : 0, path);
    syscall(SYS_close, fd);
}

static bool is_below(const char *path)
{
    return plan.directory != NULL && path != NULL &&
           strncmp(path, plan.directory, strlen(plan.directory)) == 0;
}

static bool is_watched(int fd)
{
    return fd >= 0 && fd < FDS_MAX && watched[fd] != 0;
}

/* Counts a call; true: this one fails, and errno says how. */
static bool fails(const char *call, const char *path)
{
    if (strcmp(plan.call, call) != 0 || (plan.armed != NULL && access(plan.armed, F_OK) != 0))
        return false;
    if (plan.file != NULL && fnmatch(plan.file, path, 0) != 0)
        return false;
    if (plan.after != NULL && !atomic_load(&has_logged))
        return false;
    long number = atomic_fetch_add(&counted, 1) + 1;
    if (number != plan.nth && !(plan.sticky && number > plan.nth))
        return false;
    note_fault(path);
    if (plan.armed != NULL && !plan.sticky)
        syscall(SYS_unlink, plan.armed);
    if (strcmp(plan.how, "STOP") == 0) {
        raise(SIGSTOP);
        return false;
    }
    while (strcmp(plan.how, "STUCK") == 0)
        pause();
    if (strcmp(plan.how, "HANG") == 0) {
        nanosleep(&(struct timespec){.tv_sec = 1, .tv_nsec = 600000000}, NULL);
        return false;
    }
    errno = strcmp(plan.how, "EIO") == 0 ? EIO : strcmp(plan.how, "EDQUOT") == 0 ? EDQUOT : ENOSPC;
    return true;
}

static bool fails_at(const char *call, int fd)
{
    if (strcmp(plan.call, call) != 0)
        return false;
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, sizeof path - 1);
    path[size > 0 ? size : 0] = '\0';
    return (is_watched(fd) || is_below(path)) && fails(call, path); /* fopen() bypasses open() */
}

static bool has_bad_page(const char *path)
{
    const char *slash = strrchr(path, '/');
    return plan.name[0] != '\0' && fnmatch(plan.name, slash ? slash + 1 : path, 0) == 0;
}

static int note_fd(int fd, const char *path)
{
    if (fd >= 0 && fd < FDS_MAX)
        watched[fd] = !is_below(path) ? 0 : has_bad_page(path) ? 2 : 1;
    return fd;
}

/* ---- open and close -------------------------------------------------------------------------- */

static int open_any(int at, const char *path, int flags, va_list more)
{
    int mode = (flags & (O_CREAT | O_TMPFILE)) != 0 ? va_arg(more, int) : 0;
    if (is_below(path) && fails("open", path))
        return -1;
    return note_fd((int)syscall(SYS_openat, at, path, flags, mode), path);
}

#define OPEN(name)                                      \
    int name(const char *path, int flags, ...)          \
    {                                                   \
        va_list more;                                   \
        va_start(more, flags);                          \
        int fd = open_any(AT_FDCWD, path, flags, more); \
        va_end(more);                                   \
        return fd;                                      \
    }
OPEN(open)
OPEN(open64)

#define OPENAT(name)                                   \
    int name(int at, const char *path, int flags, ...) \
    {                                                  \
        va_list more;                                  \
        va_start(more, flags);                         \
        int fd = open_any(at, path, flags, more);      \
        va_end(more);                                  \
        return fd;                                     \
    }
OPENAT(openat)
OPENAT(openat64)

int close(int fd)
{
    if (fd >= 0 && fd < FDS_MAX)
        watched[fd] = 0;
    return (int)syscall(SYS_close, fd);
}

/* ---- reading and writing --------------------------------------------------------------------- */

/* Does a call touch the bad page, where that is bad for it? */
static bool touches(int fd, uint64_t at, size_t size, bool writes)
{
    return watched[fd] == 2 && (plan.page_how[0] != '\0') == writes &&
           at < plan.page_at + PAGE_BYTES && at + size > plan.page_at;
}

/* Written as far as to the middle of the bad page, which may be nothing. */
static ssize_t admit_to_page(uint64_t at)
{
    uint64_t middle = plan.page_at + PAGE_BYTES / 2;
    note_fault("");
    errno = ENOSPC;
    if (strcmp(plan.page_how, "SHORT") != 0 || at >= middle)
        return -1;
    atomic_store(&full, true);
    return (ssize_t)(middle - at);
}

/* How much of a write is let through: all, a part, or nothing (-1, errno set). */
static ssize_t admit(int fd, size_t size, uint64_t at)
{
    if (!is_watched(fd))
        return (ssize_t)size;
    if (atomic_exchange(&full, false)) {
        errno = ENOSPC;
        return -1;
    }
    if (touches(fd, at, size, true) && atomic_fetch_add(&bad_writes, 1) < BAD_WRITES) {
        ssize_t part = admit_to_page(at);
        return part < (ssize_t)size ? part : (ssize_t)size;
    }
    if (!fails_at("write", fd))
        return (ssize_t)size;
    if (strcmp(plan.how, "SHORT") != 0 || size < 2)
        return -1;
    atomic_store(&full, true);
    return (ssize_t)size / 2;
}

static uint64_t position_of(int fd)
{
    off_t at = (off_t)syscall(SYS_lseek, fd, 0, SEEK_CUR);
    return at < 0 ? 0 : (uint64_t)at;
}

ssize_t write(int fd, const void *data, size_t size)
{
    if (fd == STDERR_FILENO && plan.after != NULL &&
        memmem(data, size, plan.after, strlen(plan.after)) != NULL)
        atomic_store(&has_logged, true);
    ssize_t admitted = admit(fd, size, is_watched(fd) ? position_of(fd) : 0);
    return admitted < 0 ? -1 : syscall(SYS_write, fd, data, (size_t)admitted);
}

#define PWRITE(name)                                                                      \
    ssize_t name(int fd, const void *data, size_t size, off_t at)                         \
    {                                                                                     \
        ssize_t admitted = admit(fd, size, (uint64_t)at);                                 \
        return admitted < 0 ? -1 : syscall(SYS_pwrite64, fd, data, (size_t)admitted, at); \
    }
PWRITE(pwrite)
PWRITE(pwrite64)

static bool cannot_read(int fd, uint64_t at, size_t size)
{
    if (!is_watched(fd))
        return false;
    if (touches(fd, at, size, false)) {
        note_fault("");
        errno = EIO;
        return true;
    }
    return fails_at("read", fd);
}

ssize_t read(int fd, void *data, size_t size)
{
    if (is_watched(fd) && cannot_read(fd, position_of(fd), size))
        return -1;
    return syscall(SYS_read, fd, data, size);
}

#define PREAD(name)                                         \
    ssize_t name(int fd, void *data, size_t size, off_t at) \
    {                                                       \
        if (cannot_read(fd, (uint64_t)at, size))            \
            return -1;                                      \
        return syscall(SYS_pread64, fd, data, size, at);    \
    }
PREAD(pread)
PREAD(pread64)

/* ---- the rest -------------------------------------------------------------------------------- */

int fsync(int fd)
{
    return fails_at("sync", fd) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return fails_at("sync", fd) ? -1 : (int)syscall(SYS_fdatasync, fd);
}

#define TRUNCATE(name)                                                                             \
    int name(int fd, off_t size)                                                                   \
    {                                                                                              \
        return is_watched(fd) && fails_at("truncate", fd) ? -1                                     \
                                                          : (int)syscall(SYS_ftruncate, fd, size); \
    }
TRUNCATE(ftruncate)
TRUNCATE(ftruncate64)

int rename(const char *from, const char *to)
{
    return is_below(from) && fails("rename", from) ? -1 : (int)syscall(SYS_rename, from, to);
}

int unlink(const char *path)
{
    return is_below(path) && fails("unlink", path) ? -1 : (int)syscall(SYS_unlink, path);
}

int statvfs(const char *path, struct statvfs *usage)
{
    int (*real)(const char *, struct statvfs *) = dlsym(RTLD_NEXT, "statvfs");
    int result = real(path, usage);
    if (result == 0 && is_below(path) && plan.low != NULL && access(plan.low, F_OK) == 0)
        usage->f_bavail = (220 << 20) / usage->f_frsize;
    return result;
}
