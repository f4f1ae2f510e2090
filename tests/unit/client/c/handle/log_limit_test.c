/* log_limit_test.c - how often a line is logged. */
#include "client/c/handle/log_limit.h"

#include "tests/kit/test.h"

#include <stdio.h>

TEST(a_line_is_logged_once_a_minute)
{
    struct log_limit limit = {0};
    CHECK(log_limit_allows(&limit, "connection lost to n1", 0));
    CHECK(log_limit_allows(&limit, "connection lost to n2", 0));
    CHECK(!log_limit_allows(&limit, "connection lost to n1", LOG_LIMIT_MS - 1));
    CHECK(log_limit_allows(&limit, "connection lost to n1", LOG_LIMIT_MS));
    CHECK(!log_limit_allows(&limit, "connection lost to n1", LOG_LIMIT_MS + 1));
}

TEST(many_other_lines_make_room_for_it)
{
    struct log_limit limit = {0};
    char line[24];
    for (int i = 0; i < 3 * LOG_LIMIT_LINES; i++) {
        snprintf(line, sizeof line, "line %d", i);
        CHECK(log_limit_allows(&limit, line, 0) && !log_limit_allows(&limit, line, 0));
    }
}

TEST_MAIN()
