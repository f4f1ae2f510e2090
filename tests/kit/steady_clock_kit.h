/* steady_clock_kit.h - makes clock_now_ms() stand still while a thread of the test is stalled.
 *
 * A busy machine can stop a thread for seconds, and the timeouts of the code under test would then
 * expire. So the clock runs at most STEADY_LEAD_MS beyond the moment at which each joined thread
 * last read it, or is due to return from poll(). The main thread has joined from the start.
 *
 * A test that needs time to pass must therefore watch the clock, as steady_clock_sleep() does.
 * clock_now_us() and the timers of libzmq keep the real time. All atomics are relaxed, because any
 * synchronization here would hide races from the thread sanitizer. */
#ifndef TESTS_KIT_STEADY_CLOCK_KIT_H
#define TESTS_KIT_STEADY_CLOCK_KIT_H

#include "common/clock.h"

#include <assert.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { STEADY_LEAD_MS = 60, STEADY_THREADS_MAX = 16 };

static struct {
    _Atomic uint64_t now_ms, real_ms;
    _Atomic uint64_t limits_ms[STEADY_THREADS_MAX]; /* 0 in a free slot */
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

/* Returns the time. The calling thread expects to be back after `sleep_ms`. */
static inline uint64_t steady_clock_read(uint64_t sleep_ms)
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
        atomic_store_explicit(steady_own_limit_ms, now_ms + sleep_ms + STEADY_LEAD_MS,
                              memory_order_relaxed);
    return now_ms;
}

/* The clock waits for the calling thread, until that calls steady_clock_leave(). */
__attribute__((constructor)) static void steady_clock_join(void)
{
    uint64_t limit_ms = steady_clock_read(0) + STEADY_LEAD_MS;
    for (size_t i = 0; steady_own_limit_ms == NULL; i++) {
        uint64_t unused = 0;
        assert(i < STEADY_THREADS_MAX);
        if (atomic_compare_exchange_strong_explicit(&steady_clock.limits_ms[i], &unused, limit_ms,
                                                    memory_order_relaxed, memory_order_relaxed))
            steady_own_limit_ms = &steady_clock.limits_ms[i];
    }
}

static inline void steady_clock_leave(void)
{
    atomic_store_explicit(steady_own_limit_ms, 0, memory_order_relaxed);
    steady_own_limit_ms = NULL;
}

static inline void steady_clock_sleep(uint64_t ms)
{
    for (uint64_t end_ms = clock_now_ms() + ms; clock_now_ms() < end_ms;)
        usleep(5000);
}

/* ---- in place of the functions of libc ------------------------------------------------------- */

int clock_gettime(clockid_t id, struct timespec *now)
{
    if (id != CLOCK_BOOTTIME)
        return (int)syscall(SYS_clock_gettime, id, now);
    uint64_t now_ms = steady_clock_read(0);
    *now = (struct timespec){(time_t)(now_ms / 1000), (long)(now_ms % 1000) * 1000000};
    return 0;
}

int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    if (steady_own_limit_ms == NULL || timeout_ms <= 0)
        return ppoll(fds, count, timeout_ms < 0 ? NULL : &timeout, NULL);
    steady_clock_read((uint64_t)timeout_ms);
    int ready = ppoll(fds, count, &timeout, NULL);
    steady_clock_read(0);
    return ready;
}

#endif
