/* table_test.c - the bytes in which tables are stored, and sent between processes: files and
 * nodes of earlier versions have them too, so they may not change. */
#include "protocol/tables/table.h"

#include "protocol/tables/checkpoints.h"
#include "protocol/tables/clients.h"
#include "protocol/tables/consumers.h"
#include "protocol/tables/holders.h"
#include "protocol/tables/revocations.h"
#include "protocol/tables/rules.h"
#include "protocol/tables/validators.h"
#include "tests/kit/test.h"

/* What a row has at an offset; all else is zero. */
struct piece {
    size_t offset;
    const char *bytes;
};
#define NUMBER(low)       (UINT64_C(0x0807060504030200) + (low))
#define NUMBER_BYTES(low) low "\x02\x03\x04\x05\x06\x07\x08"

static struct span row_of(const struct piece *pieces, size_t count, size_t row_size)
{
    static uint8_t row[1024];
    memset(row, 0, sizeof row);
    for (size_t i = 0; i < count; i++)
        memcpy(row + pieces[i].offset, pieces[i].bytes, strlen(pieces[i].bytes));
    return SPAN(row, row_size);
}

/* `table` has one row: it is saved as these pieces, and they are read as this table. */
#define CHECK_ROW(kind, table, row_size, pieces)                                  \
    do {                                                                          \
        static struct kind back;                                                  \
        struct span row = row_of(pieces, COUNT_OF(pieces), row_size);             \
        CHECK(span_equal(table_save(&kind##_table, &(table)), row));              \
        CHECK(table_load(&kind##_table, &back, row) == ERR_NONE &&                \
              memcmp(&back, &(table), sizeof back) == 0);                         \
        CHECK(table_load(&kind##_table, &back, SPAN(row.data, (row_size) - 1)) == \
              ERR_BAD_MESSAGE);                                                   \
        CHECK(table_load(&kind##_table, &back,                                    \
                         SPAN(row.data, (COUNT_OF(back.at) + 1) * (row_size))) == \
              ERR_BAD_MESSAGE);                                                   \
        CHECK(back.count == 0);                                                   \
    } while (0)

TEST(holders_keep_their_bytes)
{
    static const struct holders table = {
        .at = {{.name = "nightly", .from = NUMBER(1), .until = NUMBER(2)}}, .count = 1};
    static const struct piece pieces[] = {
        {0, "nightly"}, {32, NUMBER_BYTES("\x01")}, {40, NUMBER_BYTES("\x02")}};
    CHECK_ROW(holders, table, 48, pieces);
}

TEST(rules_keep_their_bytes)
{
    static const struct rules table = {
        .at = {{.tag = "eu/*", .keep_s = NUMBER(1), .changes_s = NUMBER(2), .bytes_s = NUMBER(3)}},
        .count = 1};
    static const struct piece pieces[] = {{0, "eu/*"},
                                          {64, NUMBER_BYTES("\x01")},
                                          {72, NUMBER_BYTES("\x02")},
                                          {80, NUMBER_BYTES("\x03")}};
    CHECK_ROW(rules, table, 88, pieces);
}

TEST(clients_keep_their_bytes)
{
    static const struct clients table = {.at = {{.name = "billing",
                                                 .key = {7, 8, 9},
                                                 .changes_s = NUMBER(1),
                                                 .bytes_s = NUMBER(2),
                                                 .is_operator = 1}},
                                         .count = 1};
    static const struct piece pieces[] = {{0, "billing"},
                                          {32, "\x07\x08\x09"},
                                          {64, NUMBER_BYTES("\x01")},
                                          {72, NUMBER_BYTES("\x02")},
                                          {80, "\x01"}};
    CHECK_ROW(clients, table, 88, pieces);
}

TEST(consumers_keep_their_bytes)
{
    static const struct consumers table = {
        .at = {{.name = "billing.eu", .position = NUMBER(1), .acked = NUMBER(2), .hold_s = 60}},
        .count = 1};
    static const struct piece pieces[] = {
        {0, "billing.eu"}, {32, NUMBER_BYTES("\x01")}, {40, NUMBER_BYTES("\x02")}, {48, "\x3c"}};
    CHECK_ROW(consumers, table, 56, pieces);
}

TEST(validators_keep_their_bytes)
{
    static struct validators table = {.at = {{.name = "prices",
                                              .url = "https://host/check",
                                              .tag = "coke/*",
                                              .secret = "token",
                                              .timeout_ms = 1000,
                                              .on_failure = VALIDATOR_FAILURE_ACCEPTS}},
                                      .count = 1};
    static const struct piece pieces[] = {{0, "prices"},     {32, "https://host/check"},
                                          {288, "coke/*"},   {352, "token"},
                                          {384, "\xe8\x03"}, {392, "\x01"}};
    CHECK_ROW(validators, table, 400, pieces);
}

TEST(revocations_keep_their_bytes)
{
    static const struct revocations table = {.at = {{.writer = {7, 8, 9}, .until = NUMBER(1)}},
                                             .count = 1};
    static const struct piece pieces[] = {{0, "\x07\x08\x09"}, {16, NUMBER_BYTES("\x01")}};
    CHECK_ROW(revocations, table, 24, pieces);
}

TEST(checkpoints_keep_their_bytes)
{
    static struct checkpoints table = {.at = {{.name = "coke",
                                               .by = "builder",
                                               .build_id = NUMBER(1),
                                               .build_until = NUMBER(2),
                                               .hold_from = NUMBER(3),
                                               .hold_until = NUMBER(4),
                                               .newest = {.by = "one",
                                                          .url = "file:///new",
                                                          .sha256 = {1},
                                                          .hash = {2},
                                                          .id = NUMBER(5),
                                                          .newest = NUMBER(6),
                                                          .time = NUMBER(7),
                                                          .bytes = NUMBER(8),
                                                          .rows = NUMBER(9)},
                                               .older = {.by = "two", .rows = 1}}},
                                       .count = 1};
    static const struct piece pieces[] = {
        {0, "coke"},
        {64, "builder"},
        {96, NUMBER_BYTES("\x01")},
        {104, NUMBER_BYTES("\x02")},
        {112, NUMBER_BYTES("\x03")},
        {120, NUMBER_BYTES("\x04")},
        {128, "one"},
        {160, "file:///new"},
        {256, "\x01"},
        {288, "\x02"},
        {320, NUMBER_BYTES("\x05")},
        {328, NUMBER_BYTES("\x06")},
        {336, NUMBER_BYTES("\x07")},
        {344, NUMBER_BYTES("\x08")},
        {352, NUMBER_BYTES("\x09")},
        {360, "two"},
        {584, "\x01"},
    };
    CHECK_ROW(checkpoints, table, 592, pieces);
}

TEST_MAIN()
