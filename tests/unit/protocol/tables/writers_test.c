#include "protocol/tables/writers.h"

#include "protocol/tables/registry.h"
#include "tests/kit/test.h"

static const uint64_t DAY_NS = WRITERS_FRESH_S * TABLE_NS_PER_S;

static struct writers table;

static const uint8_t *key_of(uint32_t number)
{
    static uint8_t key[CLIENT_WRITER_SIZE];
    for (size_t i = 0; i < sizeof number; i++)
        key[i] = (uint8_t)(number >> (24 - 8 * i));
    return key;
}

static enum err record(uint32_t number, const char *name, uint64_t ts)
{
    SCOPED(bytes) body = {0};
    const struct table_context context = {.ts = ts, .feature_level = SETTINGS_LEVEL_WRITER_NAMES};
    writers_encode_body(key_of(number), SPAN_TEXT(name), false, &body);
    return table_apply(table_of_kind(ENTRY_WRITER), &table, bytes_span(&body), &context);
}

static bool is_named(uint32_t number, const char *name)
{
    const struct writer *row = writers_find(&table, key_of(number));
    return row != NULL && span_is(writers_name(row), name);
}

TEST(a_row_is_renewed_at_most_once_a_day)
{
    memset(&table, 0, sizeof table);
    CHECK(record(1, "no name", 1) == ERR_BAD_REQUEST);
    CHECK(record(1, "ci", 1) == ERR_NONE);
    CHECK(!writers_is_due(&table, key_of(1), DAY_NS));
    CHECK(record(1, "other", DAY_NS) == ERR_LIMIT && is_named(1, "ci"));
    CHECK(record(1, "other", DAY_NS + 1) == ERR_NONE && is_named(1, "other") && table.count == 1);
}

TEST(a_full_table_drops_the_key_that_wrote_longest_ago)
{
    memset(&table, 0, sizeof table);
    for (uint32_t i = 0; i < WRITERS_MAX; i++)
        CHECK(record(i, "old", 1 + i) == ERR_NONE);
    CHECK(!writers_is_due(&table, key_of(WRITERS_MAX), DAY_NS));
    CHECK(record(WRITERS_MAX, "new", DAY_NS) == ERR_LIMIT);
    CHECK(record(0, "old", 2 * DAY_NS) == ERR_NONE);
    CHECK(record(WRITERS_MAX, "new", 2 * DAY_NS) == ERR_NONE && table.count == WRITERS_MAX);
    CHECK(is_named(0, "old") && !is_named(1, "old") && is_named(WRITERS_MAX, "new"));
}

TEST(the_stored_layout_of_a_row_is_fixed)
{
    static struct writers one = {.at = {{.name = "n", .is_operator = 1, .renewed = 2}}, .count = 1};
    struct span row = table_save(&writers_table, &one);
    CHECK(row.size == 64 && row.data[16] == 'n' && row.data[48] == 1 && row.data[56] == 2);
    memset(one.at[0].name, 'n', 33);
    row = table_save(&writers_table, &one);
    CHECK(row.size == 136 + 1 && row.data[48] == 'n' && row.data[120] == 1 && row.data[128] == 2);
}

TEST_MAIN()
