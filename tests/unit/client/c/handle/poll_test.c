/* poll_test.c - a program that waits on ca_fd sleeps while there is nothing to do. */
#include "tests/kit/client_kit.h"

#include <poll.h>

TEST(the_descriptor_does_not_stay_readable_while_a_follower_waits_for_a_page)
{
    enum { WAKEUPS_MAX = 100, QUIET_TURNS = 5 };
    struct stage *stage = stage_open(1, 5000);
    struct ca_follow *follow;
    const struct ca_row *row;
    uint32_t wakeups = 0;
    warm_up(stage, 1);
    atomic_store(&stage->nodes[0].mute, true);
    CHECK(ca_follow_open(stage->ca, &(struct ca_follow_options){0}, &follow) == CA_OK);
    for (uint32_t quiet = 0; quiet < QUIET_TURNS && wakeups < WAKEUPS_MAX;) {
        CHECK(ca_follow_next(follow, 0, &row) == CA_AGAIN);
        struct pollfd handle = {.fd = ca_fd(stage->ca), .events = POLLIN};
        bool is_readable = poll(&handle, 1, 20) > 0;
        wakeups += is_readable;
        quiet += !is_readable;
    }
    CHECK(wakeups < WAKEUPS_MAX);
    stage_close(stage);
}

TEST_MAIN()
