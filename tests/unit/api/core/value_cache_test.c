/* value_cache_test.c - which rows the cache takes, and how many. */
#include "api/core/value_cache.h"

#include "protocol/log/change.h"
#include "protocol/wire.h"
#include "tests/kit/test.h"

#include <stdio.h>

static struct value_cache cache;

/* Adds a row of change 5, and returns true if the cache has taken it. */
static bool add(const char *key, size_t size, uint64_t read_id, uint64_t seen_id)
{
    static const uint8_t zeros[VALUE_CACHE_ROW_BYTES_MAX];
    SCOPED(bytes) row = {0};
    const struct change change = {.has_key = true, .key = SPAN_TEXT(key), .data = {zeros, size}};
    change_row_encode(5, 1, zeros, &change, &row);
    value_cache_add(&cache, change.key, bytes_span(&row), read_id, seen_id);
    return span_equal(value_cache_find(&cache, change.key), bytes_span(&row));
}

TEST(a_row_is_taken_only_if_it_is_current_in_the_state_that_the_api_has_seen)
{
    SCOPED(bytes) keys = {0};
    CHECK(!add("older than the api", 1, 7, 8));
    CHECK(!add("newer than the api", 1, 7, 4));
    CHECK(!add("large", VALUE_CACHE_ROW_BYTES_MAX, 7, 7));
    CHECK(add("a", 1, 7, 5) && add("b", 1, 7, 7) && add("b", 1, 7, 7));
    wire_pack_text(&keys, SPAN_TEXT("other"));
    wire_pack_text(&keys, SPAN_TEXT("b"));
    value_cache_remove(&cache, bytes_span(&keys));
    CHECK(value_cache_find(&cache, SPAN_TEXT("a")).size > 0 && cache.values.count == 1);
    value_cache_clear(&cache);
    CHECK(cache.bytes == 0);
}

TEST(the_oldest_rows_give_way_at_16_mib)
{
    char key[16];
    for (int i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "%d", i);
        for (int offers = 1; !add(key, 10000, 5, 5); offers++)
            CHECK(i > 1600 && offers < 16);
    }
    CHECK(cache.values.count * 10000 < 16 << 20 && cache.values.count > 1600);
    CHECK(value_cache_find(&cache, SPAN_TEXT("0")).size == 0);
    value_cache_clear(&cache);
}

TEST_MAIN()
