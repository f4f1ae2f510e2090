/* steady_clock_kit.h - makes clock_now_ms() stand still while a thread of the test is stalled.
 *
 * A busy machine can stop a thread for seconds, and the timeouts of the code under test would then
 * expire. So the clock runs at most STEADY_LEAD_MS beyond the moment at which each joined thread
 * last read it, or was last seen asleep. So the time counts in which a thread sleeps, or waits for
 * a socket, a lock or another thread. Computing and waiting for the disk do not count, because they
 * depend on the machine's speed. The main thread has joined from the start.
 *
 * A test that needs time to pass must watch the clock, as steady_clock_sleep() does.
 * clock_now_us() and the timers of libzmq keep the real time. All atomics are relaxed, because any
 * synchronization here would hide races from the thread sanitizer. */
#ifndef TESTS_KIT_STEADY_CLOCK_KIT_H
#define TESTS_KIT_STEADY_CLOCK_KIT_H

#include "common/clock.h"

#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { STEADY_LEAD_MS = 60, STEADY_WATCH_MS = 10, STEADY_THREADS_MAX = 16 };

static struct {
    _Atomic uint64_t now_ms, real_ms;
    _Atomic uint64_t limits_ms[STEADY_THREADS_MAX]; /* 0 in a free slot */
    _Atomic int stat_files[STEADY_THREADS_MAX];     /* of each thread in /proc, or 0 */
} steady_clock;

static _Thread_local _Atomic uint64_t *steady_own_limit_ms;

/* Returns the previous value. */
static inline uint64_t steady_raise(_Atomic uint64_t *value, uint64_t least)
{
    uint64_t old = atomic_load_explicit(value, memory_order_relaxed);
    while (old < least && !atomic_compare_exchange_weak_explicit(
                              value, &old, least, memory_order_relaxed, memory_order_relaxed))
        continue;
    return old;
}

static inline uint64_t steady_clock_read(void)
{
    struct timespec real;
    syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &real);
    uint64_t real_ms = (uint64_t)real.tv_sec * 1000 + (uint64_t)real.tv_nsec / 1000000;
    uint64_t before_ms = steady_raise(&steady_clock.real_ms, real_ms);
    uint64_t now_ms = atomic_load_explicit(&steady_clock.now_ms, memory_order_relaxed);
    now_ms += real_ms > before_ms ? real_ms - before_ms : 0;
    for (size_t i = 0; i < STEADY_THREADS_MAX; i++) {
        uint64_t limit_ms = atomic_load_explicit(&steady_clock.limits_ms[i], memory_order_relaxed);
        if (limit_ms != 0 && limit_ms < now_ms)
            now_ms = limit_ms;
    }
    uint64_t others_ms = steady_raise(&steady_clock.now_ms, now_ms);
    now_ms = others_ms > now_ms ? others_ms : now_ms;
    if (steady_own_limit_ms != NULL)
        atomic_store_explicit(steady_own_limit_ms, now_ms + STEADY_LEAD_MS, memory_order_relaxed);
    return now_ms;
}

static inline _Atomic int *steady_own_stat_file(void)
{
    return &steady_clock.stat_files[steady_own_limit_ms - steady_clock.limits_ms];
}

/* The clock waits for the calling thread, until that calls steady_clock_leave(). */
static inline void steady_clock_join(void)
{
    uint64_t limit_ms = steady_clock_read() + STEADY_LEAD_MS;
    for (size_t i = 0; steady_own_limit_ms == NULL; i++) {
        uint64_t unused = 0;
        assert(i < STEADY_THREADS_MAX);
        if (atomic_compare_exchange_strong_explicit(&steady_clock.limits_ms[i], &unused, limit_ms,
                                                    memory_order_relaxed, memory_order_relaxed))
            steady_own_limit_ms = &steady_clock.limits_ms[i];
    }
    int file = open("/proc/thread-self/stat", O_RDONLY | O_CLOEXEC);
    assert(file > 0);
    atomic_store_explicit(steady_own_stat_file(), file, memory_order_relaxed);
}

static inline void steady_clock_leave(void)
{
    close(atomic_exchange_explicit(steady_own_stat_file(), 0, memory_order_relaxed));
    atomic_store_explicit(steady_own_limit_ms, 0, memory_order_relaxed);
    steady_own_limit_ms = NULL;
}

static inline void steady_clock_sleep(uint64_t ms)
{
    for (uint64_t end_ms = clock_now_ms() + ms; clock_now_ms() < end_ms;)
        usleep(5000);
}

/* ---- the thread that lets the clock run while others sleep ----------------------------------- */

static inline bool steady_is_asleep(size_t slot)
{
    char stat[128] = "";
    int file = atomic_load_explicit(&steady_clock.stat_files[slot], memory_order_relaxed);
    return file != 0 && syscall(SYS_pread64, file, stat, sizeof stat - 1, 0) > 0 &&
           strstr(stat, ") S ") != NULL;
}

static inline void *steady_watch(void *unused)
{
    for (;; usleep(STEADY_WATCH_MS * 1000)) {
        uint64_t wanted_ms = steady_clock_read() + STEADY_LEAD_MS;
        for (size_t i = 0; i < STEADY_THREADS_MAX; i++) {
            _Atomic uint64_t *limit_ms = &steady_clock.limits_ms[i];
            uint64_t old_ms = atomic_load_explicit(limit_ms, memory_order_relaxed);
            if (old_ms != 0 && old_ms < wanted_ms && steady_is_asleep(i))
                atomic_compare_exchange_strong_explicit(limit_ms, &old_ms, wanted_ms,
                                                        memory_order_relaxed, memory_order_relaxed);
        }
    }
    return NULL;
}

/* The thread blocks all signals, because they are meant for the test. */
__attribute__((constructor)) static void steady_clock_start(void)
{
    sigset_t all, before;
    pthread_t thread;
    steady_clock_join();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(&thread, NULL, steady_watch, NULL);
    assert(!failed);
    pthread_detach(thread);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* ---- in place of the function of libc -------------------------------------------------------- */

int clock_gettime(clockid_t id, struct timespec *now)
{
    if (id != CLOCK_BOOTTIME)
        return (int)syscall(SYS_clock_gettime, id, now);
    uint64_t now_ms = steady_clock_read();
    *now = (struct timespec){(time_t)(now_ms / 1000), (long)(now_ms % 1000) * 1000000};
    return 0;
}

#endif
