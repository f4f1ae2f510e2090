#include "client/c/handle/patience.h"

#include "tests/kit/test.h"

static enum patience_verdict check_while_moving(struct patience *patience,
                                                struct patience_link *link, uint64_t now_ms)
{
    link->moved_ms = now_ms;
    enum patience_verdict verdict = patience_check(patience, link, now_ms);
    if (verdict == PATIENCE_PROBE)
        patience->probe_ms = now_ms;
    return verdict;
}

TEST(a_request_on_a_silent_connection_is_overdue)
{
    struct patience patience = {.sent_ms = 1000};
    const struct patience_link link = {.moved_ms = 1000, .silence_ms = 1500};
    CHECK(patience_check(&patience, &link, 2500) == PATIENCE_OVERDUE);
}

TEST(the_traffic_of_others_does_not_keep_a_lost_request_waiting)
{
    struct patience patience = {.sent_ms = 1000};
    struct patience_link link = {.silence_ms = 1500};
    CHECK(check_while_moving(&patience, &link, 2500) == PATIENCE_PROBE);
    link.confirmed_ms = 2500;
    CHECK(check_while_moving(&patience, &link, 2550) == PATIENCE_OVERDUE);
}

TEST(a_request_waits_for_its_upload_and_then_for_its_download)
{
    struct patience patience = {.sent_ms = 1000};
    struct patience_link link = {.silence_ms = 1500};
    CHECK(check_while_moving(&patience, &link, 2500) == PATIENCE_PROBE);
    CHECK(check_while_moving(&patience, &link, 80000) == PATIENCE_WAIT);
    link.confirmed_ms = 2500;
    CHECK(check_while_moving(&patience, &link, 81000) == PATIENCE_RESTART);
    CHECK(check_while_moving(&patience, &link, 82500) == PATIENCE_PROBE);
    CHECK(check_while_moving(&patience, &link, 160000) == PATIENCE_WAIT);
    link.confirmed_ms = 82500;
    CHECK(check_while_moving(&patience, &link, 161000) == PATIENCE_OVERDUE);
}

TEST(an_upload_that_has_just_ended_gets_its_whole_patience)
{
    struct patience patience = {.sent_ms = 1000};
    struct patience_link link = {.uploaded_ms = 2300, .silence_ms = 1500};
    CHECK(check_while_moving(&patience, &link, 2500) == PATIENCE_PROBE);
    link.confirmed_ms = 2500;
    CHECK(check_while_moving(&patience, &link, 2550) == PATIENCE_RESTART);
}

TEST_MAIN()
