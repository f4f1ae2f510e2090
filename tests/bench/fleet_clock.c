/* fleet_clock.c - loaded by LD_PRELOAD: CLOCK_BOOTTIME, which drives the timers of the C library
 * and of sync, is ahead by the seconds in the file CLOCK_FILE. The file has one native int64_t,
 * which may grow at any time. */
#include <assert.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *ahead_s;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("CLOCK_FILE");
    assert(path != NULL);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    ahead_s = mmap(NULL, sizeof *ahead_s, PROT_READ, MAP_SHARED, file, 0);
    assert(ahead_s != MAP_FAILED);
    close(file);
}

int clock_gettime(clockid_t id, struct timespec *at)
{
    long rc = syscall(SYS_clock_gettime, id, at);
    if (rc == 0 && id == CLOCK_BOOTTIME && ahead_s != NULL)
        at->tv_sec += *ahead_s;
    return (int)rc;
}
