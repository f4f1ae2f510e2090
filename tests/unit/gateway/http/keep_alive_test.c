/* keep_alive_test.c - the timeout of an idle connection is restarted until its time is used up. */
#include "gateway/http/keep_alive.h"
#include "tests/kit/test.h"

enum { TIMEOUT_MS = 1000 * KEEP_ALIVE_TIMEOUT_S };

TEST(an_idle_connection_times_out_125_seconds_after_its_last_reply)
{
    struct keep_alive queue = {0};
    struct keep_alive_item items[3];
    uint64_t closes_ms[3];
    for (int i = 0; i < 3; i++) {
        items[i] = (struct keep_alive_item){.connection = &closes_ms[i]};
        closes_ms[i] = TIMEOUT_MS;
        keep_alive_add(&queue, &items[i], 0);
    }
    keep_alive_remove(&queue, &items[1]);
    keep_alive_remove(&queue, &items[1]);
    for (uint64_t now_ms = 0; now_ms < 300000; now_ms += 100) {
        for (uint64_t *due; (due = keep_alive_next(&queue, now_ms)) != NULL;) {
            CHECK(now_ms < *due);
            *due = now_ms + TIMEOUT_MS;
        }
        if (now_ms == 50000) {
            closes_ms[2] = now_ms + TIMEOUT_MS;
            keep_alive_add(&queue, &items[2], now_ms);
        }
    }
    CHECK(closes_ms[0] == 125000 && closes_ms[1] == TIMEOUT_MS && closes_ms[2] == 175000);
    CHECK(queue.first == NULL && queue.last == NULL);
}

TEST_MAIN()
