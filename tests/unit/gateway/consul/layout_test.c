#include "gateway/consul/layout.h"

#include "common/err.h"
#include "tests/kit/test.h"

#define SESSION "00000000-0000-4000-8000-00000000000a"

/* `headers` is a msgpack map. */
static void check_entry(const char *headers, const char *data, const char *expected)
{
    SCOPED(bytes) text = {0};
    const struct ca_row row = {.id = 9,
                               .key = {"k", 1},
                               .data = {data, strlen(data)},
                               .headers = {headers, strlen(headers)}};
    const struct consul_entry entry = consul_entry_of_row(&row);
    consul_entry_write(&(struct json_out){.to = &text}, NULL, &entry);
    bytes_append(&text, "", 1);
    assert_string_equal((const char *)text.data, expected);
}

TEST(an_entry_takes_its_fields_from_the_headers)
{
    check_entry("\204\245flags\26418446744073709551615\256consul-created\2413"
                "\254consul-locks\2412\256consul-session\331\044" SESSION,
                "x",
                "{\"LockIndex\":2,\"Key\":\"k\",\"Flags\":18446744073709551615,\"Value\":\"eA==\","
                "\"Session\":\"" SESSION "\",\"CreateIndex\":4,\"ModifyIndex\":10}");
}

TEST(a_malformed_header_counts_as_absent)
{
    check_entry("\203\245flags\242-1\256consul-created\24299\256consul-session\243a/b", "",
                "{\"LockIndex\":0,\"Key\":\"k\",\"Flags\":0,\"Value\":null,\"CreateIndex\":10,"
                "\"ModifyIndex\":10}");
}

TEST(only_the_folders_of_sessions_and_releases_are_hidden)
{
    char name[CONSUL_NAME_MAX];
    CHECK(
        consul_key_is_hidden(SPAN_TEXT(consul_held_key(SPAN_TEXT(SESSION), SPAN_TEXT("k"), name))));
    CHECK(consul_key_is_hidden(SPAN_TEXT(".release/web//plan")));
    CHECK(!consul_key_is_hidden(SPAN_TEXT("_consul")));
    CHECK(!consul_key_is_hidden(SPAN_TEXT("app/_consul/")));
}

TEST_MAIN()
