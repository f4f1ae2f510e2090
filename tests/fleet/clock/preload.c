/* preload.c - a library for LD_PRELOAD that makes a program read and wait for the simulated time.
 *
 * A wait with a timeout stores its deadline in the shared clock, and blocks without one.
 * scheduler.c ends it with a signal. */
#include "tests/fleet/clock/shared_clock.h"

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>

/* In the past, because the kernel gives files the real time. */
#define WALL_OFFSET_NS (INT64_C(1790000000) * SECOND_NS + 123456)

enum { MS_NS = 1000000, READS_MAX = 20000, WAITERS_MAX = 64, KERNEL_SIGSET_SIZE = 8 };

static struct shared_clock *shared;
static int (*real_signal)(pthread_cond_t *), (*real_broadcast)(pthread_cond_t *);
static __thread int reads; /* of the clock, since the last wait */
static __thread volatile sig_atomic_t was_woken;

/* The threads that wait for a condition variable with a timeout. */
static struct waiter {
    _Atomic(pthread_cond_t *) condition;
    pid_t thread;
} waiters[WAITERS_MAX];

static void on_wake(int number)
{
    (void)number;
    was_woken = true;
}

static int64_t now_ns(void)
{
    if (shared == NULL) {
        shared = shared_clock_attach();
        *(void **)&real_signal = dlsym(RTLD_NEXT, "pthread_cond_signal");
        *(void **)&real_broadcast = dlsym(RTLD_NEXT, "pthread_cond_broadcast");
    }
    return shared->now_ns;
}

static int64_t offset_ns(clockid_t clock)
{
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? WALL_OFFSET_NS : 0;
}

static int64_t to_ns(const struct timespec *time)
{
    return time->tv_sec * SECOND_NS + time->tv_nsec;
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Like ppoll, but WAKE_SIGNAL counts as the timeout. */
static int block(struct pollfd *fds, nfds_t count, int64_t end_ns)
{
    const struct sigaction action = {.sa_handler = on_wake, .sa_flags = SA_RESTART};
    volatile int64_t *due_ns = &shared->due_ns[gettid() % THREAD_IDS_MAX];
    sigset_t mask;
    sigaction(WAKE_SIGNAL, &action, NULL); /* a program may have reset all handlers */
    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    sigdelset(&mask, WAKE_SIGNAL);
    reads = was_woken = 0;
    *due_ns = end_ns;
    long result = syscall(SYS_ppoll, fds, count, NULL, &mask, KERNEL_SIGSET_SIZE);
    *due_ns = 0;
    return result < 0 && errno == EINTR && was_woken ? 0 : (int)result;
}

/* Like poll. A negative time means no limit. */
static int wait_ns(struct pollfd *fds, nfds_t count, int64_t time_ns)
{
    const struct timespec zero = {0};
    if (time_ns <= 0)
        return (int)syscall(SYS_ppoll, fds, count, time_ns == 0 ? &zero : NULL, NULL, 0);
    int64_t end_ns = now_ns() + time_ns;
    int result = 0;
    while (result == 0 && now_ns() < end_ns)
        result = block(fds, count, end_ns);
    return result;
}

int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
    return wait_ns(fds, nfds, (int64_t)timeout * MS_NS);
}

/* What _FORTIFY_SOURCE makes of poll. */
int fortified_poll(struct pollfd *fds, nfds_t count, int timeout_ms) __asm__("__poll_chk");
int fortified_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    return poll(fds, count, timeout_ms);
}

int epoll_pwait(int epfd, struct epoll_event *events, int maxevents, int timeout,
                const sigset_t *ss)
{
    int ready = timeout > 0 ? poll(&(struct pollfd){.fd = epfd, .events = POLLIN}, 1, timeout) : 1;
    if (timeout < 0)
        reads = 0;
    if (ready <= 0)
        return ready;
    return (int)syscall(SYS_epoll_pwait, epfd, events, maxevents, timeout < 0 ? -1 : 0, ss,
                        KERNEL_SIGSET_SIZE);
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}

int clock_nanosleep(clockid_t clock_id, int flags, const struct timespec *req, struct timespec *rem)
{
    int64_t end_ns = to_ns(req) + ((flags & TIMER_ABSTIME) != 0 ? -offset_ns(clock_id) : now_ns());
    if (end_ns <= now_ns() || wait_ns(NULL, 0, end_ns - now_ns()) == 0)
        return 0;
    int64_t left_ns = end_ns > now_ns() ? end_ns - now_ns() : 0;
    if (rem != NULL)
        *rem = (struct timespec){left_ns / SECOND_NS, left_ns % SECOND_NS};
    return EINTR;
}

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    return clock_nanosleep(CLOCK_MONOTONIC, 0, requested_time, remaining) == 0 ? 0 : -1;
}

int usleep(useconds_t useconds)
{
    return wait_ns(NULL, 0, (int64_t)useconds * 1000);
}

/* Only the guard of `lock` has such a timer, in case it is never scheduled again. */
int timer_settime(timer_t timerid, int flags, const struct itimerspec *value,
                  struct itimerspec *ovalue)
{
    return 0;
}

/* ---- condition variables --------------------------------------------------------------------- */

static struct waiter *add_waiter(pthread_cond_t *condition)
{
    for (struct waiter *waiter = waiters; waiter < waiters + WAITERS_MAX; waiter++) {
        pthread_cond_t *none = NULL;
        if (atomic_compare_exchange_strong(&waiter->condition, &none, condition)) {
            waiter->thread = gettid();
            return waiter;
        }
    }
    abort();
}

/* Callers must expect to be woken without a reason, so a signal may wake all. */
static void wake_waiters(const pthread_cond_t *condition)
{
    (void)now_ns();
    for (const struct waiter *waiter = waiters; waiter < waiters + WAITERS_MAX; waiter++)
        if (waiter->condition == condition)
            (void)tgkill(getpid(), waiter->thread, WAKE_SIGNAL);
}

int pthread_cond_signal(pthread_cond_t *cond)
{
    wake_waiters(cond);
    return real_signal(cond);
}

int pthread_cond_broadcast(pthread_cond_t *cond)
{
    wake_waiters(cond);
    return real_broadcast(cond);
}

int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock_id,
                           const struct timespec *abstime)
{
    int64_t end_ns = to_ns(abstime) - offset_ns(clock_id);
    sigset_t wake;
    if (end_ns <= now_ns())
        return ETIMEDOUT;
    sigemptyset(&wake);
    sigaddset(&wake, WAKE_SIGNAL);
    pthread_sigmask(SIG_BLOCK, &wake, NULL); /* so that it stays pending until the wait */
    struct waiter *waiter = add_waiter(cond);
    pthread_mutex_unlock(mutex);
    (void)block(NULL, 0, end_ns);
    waiter->condition = NULL;
    pthread_mutex_lock(mutex);
    return now_ns() >= end_ns ? ETIMEDOUT : 0;
}

/* The clock of a condition variable cannot be read, but the two clocks are far apart. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *abstime)
{
    clockid_t clock = to_ns(abstime) >= WALL_OFFSET_NS ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    return pthread_cond_clockwait(cond, mutex, clock, abstime);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Time would stand still for a loop that only looks at the clock. */
int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    if (++reads > READS_MAX)
        (void)wait_ns(NULL, 0, MS_NS);
    int64_t time_ns = now_ns() + offset_ns(clock_id);
    *tp = (struct timespec){time_ns / SECOND_NS, time_ns % SECOND_NS};
    return 0;
}

int gettimeofday(struct timeval *tv, void *tz)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    *tv = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *timer)
{
    time_t seconds = (now_ns() + WALL_OFFSET_NS) / SECOND_NS;
    if (timer != NULL)
        *timer = seconds;
    return seconds;
}

int utimensat(int fd, const char *path, const struct timespec times[2], int flags)
{
    struct timespec now[2];
    clock_gettime(CLOCK_REALTIME, &now[0]);
    now[1] = now[0];
    return (int)syscall(SYS_utimensat, fd, path, times != NULL ? times : now, flags);
}
