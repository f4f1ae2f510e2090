/* recent_changes_test.c - a range is answered completely, or left to storage. */
#include "api/core/recent_changes.h"
#include "protocol/log/change.h"
#include "protocol/wire.h"
#include "tests/kit/test.h"

static struct recent_changes recent;

/* The hash of a change begins with its id. */
static void add(uint64_t id, const char *key, size_t size, bool has_body)
{
    static const uint8_t data[RECENT_CHANGES_DATA_MAX + 1];
    SCOPED(bytes) body = {0}, links = {0};
    uint8_t previous[HASH_SIZE] = {0}, hash[HASH_SIZE] = {0};
    save_u64(previous, id - 1);
    save_u64(hash, id);
    change_body_begin(&body, 1);
    change_body_add(&body,
                    &(struct change){.has_key = true, .key = SPAN_TEXT(key), .data = {data, size}});
    effect_link_append(&links, hash, NULL, 0, (struct span){0});
    const struct effect effect = {.first_id = id,
                                  .last_id = id,
                                  .links = bytes_span(&links),
                                  .body = SPAN(body.data, has_body ? body.size : 0)};
    recent_changes_add(&recent, &effect, previous);
}

/* Returns the sum of the ids under "a", or -1. */
static int64_t sum_of(uint64_t since, uint64_t last_id, uint64_t hash_of)
{
    SCOPED(bytes) rows = {0};
    uint8_t hash[HASH_SIZE] = {0};
    uint64_t count, sum = 0, id, ts;
    struct span rest, row, row_hash;
    struct change change;
    save_u64(hash, hash_of);
    const struct recent_query query = {since, last_id, hash, {SPAN_TEXT("a"), true},
                                       3,     1000,    false};
    if (!recent_changes_read(&recent, &query, &rows, &count))
        return -1;
    for (rest = bytes_span(&rows); wire_take(&rest, &row); sum += id, count--)
        CHECK(change_row_decode(row, &id, &ts, &row_hash, &change) == ERR_NONE &&
              load_u64(row_hash.data) == id);
    CHECK(count == 0);
    return (int64_t)sum;
}

TEST(only_a_complete_range_with_the_right_hash_is_answered)
{
    add(5, "a1", 1, true);
    add(6, "b", RECENT_CHANGES_DATA_MAX + 1, true);
    add(7, "a2", 1, true);
    CHECK(sum_of(4, 7, 4) == 12 && sum_of(5, 7, 5) == 7);
    CHECK(sum_of(3, 7, 3) == -1 && sum_of(4, 8, 4) == -1 && sum_of(4, 7, 9) == -1);
    add(8, "a3", RECENT_CHANGES_DATA_MAX + 1, true);
    CHECK(sum_of(7, 8, 7) == -1);
    add(9, "b", 1, false);
    add(10, "a", 1, true);
    CHECK(sum_of(8, 10, 8) == -1 && sum_of(9, 10, 9) == 10);
    recent_changes_close(&recent);
}

static uint64_t skipped_to(uint64_t since, uint64_t hash_of, const char *prefix)
{
    uint8_t hash[HASH_SIZE] = {0};
    save_u64(hash, hash_of);
    const struct recent_query query = {since, 8, hash, {SPAN_TEXT(prefix), true}, 3, 0, false};
    return recent_changes_skip(&recent, &query);
}

TEST(a_cursor_is_moved_to_the_first_match_only_if_its_hash_is_right)
{
    add(5, "b", 1, true);
    add(6, "b", 1, true);
    add(7, "a", RECENT_CHANGES_DATA_MAX + 1, true);
    add(8, "b", 1, true);
    CHECK(skipped_to(4, 4, "a") == 6 && skipped_to(5, 5, "a") == 6 && skipped_to(6, 6, "a") == 6);
    CHECK(skipped_to(7, 7, "a") == 8 && skipped_to(4, 4, "c") == 8);
    CHECK(skipped_to(4, 9, "a") == 4 && skipped_to(3, 3, "a") == 3);
    recent_changes_close(&recent);
}

TEST(the_newest_changes_stay_when_it_is_full)
{
    for (uint64_t id = 1; id <= (uint64_t)3 * RECENT_CHANGES_MAX; id++) {
        add(id, id % 2 == 0 ? "a" : "b", id % 2 == 0 ? 1 : id, true);
        CHECK(id < 2 || sum_of(id - 2, id, id - 2) == (int64_t)(id - id % 2));
        CHECK(id < 8 || sum_of(id - 8, id, id - 8) == -1);
        CHECK(recent.texts.size < RECENT_CHANGES_BYTES_MAX + 2 * RECENT_CHANGES_DATA_MAX);
    }
    recent_changes_close(&recent);
}

TEST_MAIN()
