/* stopwatch.h - prints the seconds and the CPU seconds that a program has needed for its work. */
#ifndef TESTS_BENCH_LIBRARIES_STOPWATCH_H
#define TESTS_BENCH_LIBRARIES_STOPWATCH_H

#include <stdio.h>
#include <time.h>

struct stopwatch {
    double wall_s, cpu_s;
};

static inline double stopwatch_read(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static inline struct stopwatch stopwatch_start(void)
{
    return (struct stopwatch){stopwatch_read(CLOCK_MONOTONIC),
                              stopwatch_read(CLOCK_PROCESS_CPUTIME_ID)};
}

static inline void stopwatch_print(struct stopwatch start)
{
    const struct stopwatch end = stopwatch_start();
    printf("%f %f\n", end.wall_s - start.wall_s, end.cpu_s - start.cpu_s);
}

#endif
