/* shared_clock.h - the memory through which scheduler.c and preload.c share the simulated time. */
#ifndef TESTS_FLEET_CLOCK_SHARED_CLOCK_H
#define TESTS_FLEET_CLOCK_SHARED_CLOCK_H

#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define CLOCK_FILE_VARIABLE "FLEET_CLOCK"
#define WAKE_SIGNAL         (SIGRTMIN + 9)
#define SECOND_NS           INT64_C(1000000000)

enum { THREAD_IDS_MAX = 1 << 18 };

struct shared_clock {
    volatile int64_t now_ns;
    volatile int64_t due_ns[THREAD_IDS_MAX]; /* by thread id; 0: it does not wait for a time */
};

static inline struct shared_clock *shared_clock_attach(void)
{
    const char *path = getenv(CLOCK_FILE_VARIABLE);
    int fd = path != NULL ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || ftruncate(fd, sizeof(struct shared_clock)) != 0)
        abort();
    void *memory =
        mmap(NULL, sizeof(struct shared_clock), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (memory == MAP_FAILED)
        abort();
    return memory;
}

#endif
