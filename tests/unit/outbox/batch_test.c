#include "outbox/batch.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

static struct batch batch;

static uint64_t choose(const struct batch_row *rows, uint32_t count)
{
    return batch_choose(rows, count, BATCH_ROWS_MAX, &batch);
}

TEST(nothing_is_chosen_from_nothing)
{
    CHECK(choose(NULL, 0) == 0 && batch.count == 0);
    batch_take_alone(NULL, 0, &batch);
    CHECK(batch.count == 0 && batch.unfinished == 0);
}

TEST(transactions_go_in_the_order_in_which_they_end)
{
    const struct batch_row rows[] = {
        {1, 50, 4, 0, false}, {2, 60, 3, 0, false}, {3, 60, 3, 0, false}, {4, 50, 4, 0, false}};
    const uint64_t order[] = {2, 3, 1, 4};
    CHECK(choose(rows, 4) == 0);
    CHECK(batch.count == 4 && batch.transactions == 2 && batch.unfinished == 0);
    CHECK(memcmp(batch.ids, order, sizeof order) == 0);
}

TEST(a_transaction_that_reaches_beyond_the_rows_is_left_out)
{
    const struct batch_row rows[] = {
        {1, 50, 9, 0, false}, {2, 60, 2, 0, false}, {3, 50, 9, 0, false}};
    CHECK(choose(rows, 3) == 0);
    CHECK(batch.count == 1 && batch.ids[0] == 2);
}

TEST(if_none_is_whole_the_one_that_ends_first_goes_alone)
{
    const struct batch_row rows[] = {{1, 50, 9, 0, false}, {2, 60, 8, 0, false}};
    CHECK(choose(rows, 2) == 60);
    CHECK(batch.count == 0);
}

TEST(the_number_of_transactions_can_be_limited)
{
    const struct batch_row rows[] = {
        {1, 50, 2, 0, false}, {2, 50, 2, 0, false}, {3, 60, 3, 0, false}};
    CHECK(batch_choose(rows, 3, 1, &batch) == 0);
    CHECK(batch.count == 2 && batch.transactions == 1 && batch.ids[1] == 2);
}

TEST(a_put_has_at_most_4_mib)
{
    enum { SIZE = 1 << 20 };
    const struct batch_row rows[] = {{1, 50, 1, SIZE, false},
                                     {2, 51, 2, SIZE, false},
                                     {3, 52, 3, SIZE, false},
                                     {4, 53, 4, SIZE, false}};
    CHECK(choose(rows, 4) == 0);
    CHECK(batch.count == 3);
}

TEST(a_transaction_of_more_rows_than_fit_goes_in_several_puts)
{
    struct batch_row rows[BATCH_ROWS_MAX];
    for (uint32_t i = 0; i < BATCH_ROWS_MAX; i++)
        rows[i] = (struct batch_row){i + 1, 50, BATCH_ROWS_MAX + 1, 0, false};
    CHECK(choose(rows, BATCH_ROWS_MAX) == 50);
    batch_take_alone(rows, BATCH_ROWS_MAX, &batch);
    CHECK(batch.count == BATCH_ROWS_MAX && batch.unfinished == 50);
    const struct batch_row last = {BATCH_ROWS_MAX + 1, 50, BATCH_ROWS_MAX + 1, 0, false};
    batch_take_alone(&last, 1, &batch);
    CHECK(batch.count == 1 && batch.unfinished == 0);
}

TEST(a_repair_shares_no_put)
{
    const struct batch_row rows[] = {
        {1, 50, 1, 0, false}, {2, 60, 3, 0, true}, {3, 60, 3, 0, true}, {4, 70, 4, 0, false}};
    CHECK(choose(rows, 4) == 0 && batch.count == 1 && batch.transactions == 1);
    CHECK(choose(rows + 1, 3) == 0 && batch.count == 2 && batch.transactions == 1);
}

TEST_MAIN()
