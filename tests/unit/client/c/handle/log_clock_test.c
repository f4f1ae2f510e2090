#include "client/operate.h"

#include "common/clock.h"
#include "tests/kit/client_kit.h"

#include <stdlib.h>

/* The fake nodes say this in a hello. */
static uint64_t time_of_nodes(void)
{
    return 1800000000000000000 + clock_now_ms() * 1000000;
}

TEST(the_time_is_that_of_the_nodes_and_not_of_this_machine)
{
    uint64_t first = time_of_nodes();
    struct stage *stage = stage_open(1, 2000);
    uint64_t wall = clock_wall_ns(NULL), own = ca_log_time(stage->ca);
    CHECK(wall <= own && own <= clock_wall_ns(NULL));
    struct ca_write write; /* its name has a log time, so it waits for a hello */
    CHECK(ca_write_new(stage->ca, &write) == CA_OK);
    uint64_t now = ca_log_time(stage->ca);
    CHECK(first <= now && now <= time_of_nodes());
    stage_close(stage);
}

TEST_MAIN()
