#include "client/c/handle/page_size.h"

#include "tests/kit/test.h"

TEST(pages_shrink_with_each_cut_down_to_the_minimum)
{
    CHECK(page_size_after_cut(0) == 256 << 10);
    CHECK(page_size_after_cut(256 << 10) == 64 << 10);
    CHECK(page_size_after_cut(64 << 10) == PAGE_SIZE_MIN);
}

TEST(only_quick_pages_let_the_size_grow_back)
{
    CHECK(page_size_after_page(PAGE_SIZE_MIN, PAGE_SIZE_QUICK_MS) == PAGE_SIZE_MIN);
    CHECK(page_size_after_page(PAGE_SIZE_MIN, 10) == 2 * PAGE_SIZE_MIN);
    CHECK(page_size_after_page(PAGE_SIZE_MAX / 2, 10) == 0);
    CHECK(page_size_after_page(0, 10) == 0);
}

TEST_MAIN()

TEST(pages_grow_only_while_round_trips_take_much_of_their_time)
{
    CHECK_NUMBER(page_size_doublings(0, 50, 40), 1);
    CHECK_NUMBER(page_size_doublings(3, 50, 40), 3);
    CHECK_NUMBER(page_size_doublings(2, 200, 40), 2);
    CHECK_NUMBER(page_size_doublings(2, 320, 40), 1);
    CHECK_NUMBER(page_size_doublings(0, 1, 1), 0);
    CHECK_NUMBER(page_size_doublings(0, 1000, 600), 0);
}
