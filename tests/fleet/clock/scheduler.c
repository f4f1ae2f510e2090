/* scheduler.c - `scheduler LIBRARY COMMAND…` runs a command under a clock that jumps, and exits
 * with it.
 *
 * It must be process 1 of a pid namespace, which it confines to one processor. Whenever all threads
 * sleep, it advances the time to the next deadline. Work therefore takes no time, and a busy
 * machine cannot cause a timeout. */
#include "tests/fleet/clock/shared_clock.h"

#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

/* The time advances in steps, so that one jump serves many deadlines. */
#define STEP_NS  (SECOND_NS / 10)
#define START_NS (1000 * SECOND_NS)

enum { THREADS_MAX = 1000, EXIT_BROKEN = 125 };

struct scheduler {
    struct shared_clock *clock;
    struct thread {
        int id, stat_fd;
    } threads[THREADS_MAX];
    int count, last_id;
    int load_fd; /* of /proc/loadavg, which ends with the last id of this namespace */
};

static long count_switches(void)
{
    struct rusage usage;
    getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nivcsw + usage.ru_nvcsw;
}

static void add_new_threads(struct scheduler *scheduler)
{
    char text[128] = "";
    if (pread(scheduler->load_fd, text, sizeof text - 1, 0) <= 0)
        abort();
    for (long newest = strtol(strrchr(text, ' '), NULL, 10); scheduler->last_id < newest;) {
        int id = ++scheduler->last_id;
        snprintf(text, sizeof text, "/proc/%d/task/%d/stat", id, id);
        int fd = open(text, O_RDONLY | O_CLOEXEC);
        if (scheduler->count == THREADS_MAX)
            abort();
        if (fd >= 0)
            scheduler->threads[scheduler->count++] = (struct thread){id, fd};
    }
}

/* Returns the letter of its state, or 0 if it has ended. */
static char read_state(const struct thread *thread)
{
    char text[64] = "";
    if (pread(thread->stat_fd, text, sizeof text - 1, 0) <= 0)
        return 0;
    return strrchr(text, ')')[2];
}

/* The result counts only if no other thread has run meanwhile. A thread that is awake moves to the
 * end, where the next search begins. */
static bool are_all_asleep(struct scheduler *scheduler)
{
    long switches = count_switches();
    add_new_threads(scheduler);
    for (int i = scheduler->count - 1; i >= 0; i--) {
        const struct thread thread = scheduler->threads[i];
        char state = read_state(&thread);
        if (state != 0 && state != 'R' && state != 'D')
            continue;
        scheduler->threads[i] = scheduler->threads[scheduler->count - 1];
        scheduler->threads[scheduler->count - 1] = thread;
        if (state != 0)
            return false;
        close(thread.stat_fd);
        scheduler->count--;
    }
    return count_switches() == switches;
}

static void jump(struct scheduler *scheduler)
{
    struct shared_clock *clock = scheduler->clock;
    int64_t next_ns = INT64_MAX;
    for (int i = 0; i < scheduler->count; i++) {
        int64_t due_ns = clock->due_ns[scheduler->threads[i].id % THREAD_IDS_MAX];
        next_ns = due_ns != 0 && due_ns < next_ns ? due_ns : next_ns;
    }
    if (next_ns == INT64_MAX)
        return;
    clock->now_ns = (next_ns + STEP_NS - 1) / STEP_NS * STEP_NS;
    for (int i = 0; i < scheduler->count; i++) {
        int id = scheduler->threads[i].id;
        volatile int64_t *due_ns = &clock->due_ns[id % THREAD_IDS_MAX];
        if (*due_ns != 0 && *due_ns <= clock->now_ns) {
            *due_ns = 0;
            (void)syscall(SYS_tkill, id, WAKE_SIGNAL);
        }
    }
}

/* Lets the other threads run. A yield is enough for short work, but beside longer work it returns
 * at once, and the search would take half of the processor. */
static void give_way(unsigned misses)
{
    enum { YIELDS = 3, PAUSE_US = 50, PAUSE_MAX_US = 2000 };
    if (misses < YIELDS)
        sched_yield();
    else
        usleep(misses < PAUSE_MAX_US / PAUSE_US ? misses * PAUSE_US : PAUSE_MAX_US);
}

static bool stay_on_processor(void)
{
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    return sched_setaffinity(0, sizeof one, &one) == 0;
}

int main(int argc, char **argv)
{
    static struct scheduler scheduler = {.last_id = 1};
    int status = 0;
    if (argc < 3 || getpid() != 1 || !stay_on_processor())
        return EXIT_BROKEN;
    scheduler.clock = shared_clock_attach();
    scheduler.clock->now_ns = START_NS;
    scheduler.load_fd = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
    pid_t child = fork();
    if (child == 0 && setenv("LD_PRELOAD", argv[1], 1) == 0)
        execvp(argv[2], argv + 2);
    if (child <= 0)
        return EXIT_BROKEN;
    unsigned misses = 0;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) != child;) {
        give_way(misses++);
        if (ended <= 0 && are_all_asleep(&scheduler)) {
            jump(&scheduler);
            misses = 0;
        }
    }
    kill(-1, SIGKILL);
    while (wait(NULL) > 0) /* so that their time is counted */
        continue;
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_BROKEN;
}
