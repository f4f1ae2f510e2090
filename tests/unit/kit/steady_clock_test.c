/* steady_clock_test.c - the clock of the timed tests hides a stall, but not a call that blocks. */
#include "tests/kit/steady_clock_kit.h"
#include "tests/kit/test.h"

/* Gives up after a minute of real time. */
static void *await_one_second(void *unused)
{
    uint64_t end_ms = clock_now_ms() + 1000, give_up_us = clock_now_us() + 60000000;
    while (clock_now_ms() < end_ms && clock_now_us() < give_up_us)
        usleep(5000);
    return NULL;
}

TEST(time_passes_while_a_thread_blocks)
{
    uint64_t begin_ms = clock_now_ms();
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, await_one_second, NULL) == 0);
    CHECK(pthread_join(thread, NULL) == 0);
    CHECK(clock_now_ms() - begin_ms >= 1000);
}

static void *read_after_a_while(void *now_ms)
{
    usleep(5000 * STEADY_LEAD_MS);
    *(_Atomic uint64_t *)now_ms = clock_now_ms();
    return NULL;
}

/* A thread that spins looks like one that waits for a processor: both can run. */
TEST(time_stands_still_while_a_thread_is_stalled)
{
    _Atomic uint64_t later_ms = 0;
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, read_after_a_while, &later_ms) == 0);
    uint64_t begin_ms = clock_now_ms();
    while (later_ms == 0)
        continue;
    CHECK(pthread_join(thread, NULL) == 0);
    CHECK(later_ms <= begin_ms + 2 * STEADY_LEAD_MS);
}

TEST_MAIN()
