/* split_file_test.c - the keys, the index and the cuts of a large file. */
#include "common/err.h"
#include "delivery/format/split_file.h"
#include "tests/kit/test.h"

#define ZEROS "\"0000000000000000000000000000000000000000000000000000000000000000\""

static enum split_key kind_of(const char *key)
{
    struct span name;
    return split_file_parse_key(SPAN_TEXT(key), &name, NULL);
}

static bool decodes(const char *json)
{
    SCOPED(split_index) index = {0};
    return split_index_decode(SPAN_TEXT(json), &index);
}

TEST(a_key_names_its_file_and_its_part)
{
    SCOPED(bytes) key = {0};
    struct span name;
    uint32_t number;
    CHECK(strcmp(split_file_part_key(SPAN_TEXT("web/db"), 70, &key), "web/db//70") == 0);
    CHECK(split_file_parse_key(bytes_span(&key), &name, &number) == SPLIT_KEY_PART);
    CHECK(span_is(name, "web/db") && number == 70);
    CHECK(kind_of(split_file_index_key(SPAN_TEXT("a"), &key)) == SPLIT_KEY_INDEX);
    const char *others[] = {"",    "a/0",   "//0",           "a///0",
                            "a//", "a//01", "a//4294967296", "a//incomplete"};
    for (size_t i = 0; i < COUNT_OF(others); i++)
        CHECK(kind_of(others[i]) == SPLIT_KEY_NONE);
}

TEST(an_index_needs_all_its_members)
{
    CHECK(decodes("{\"size\": 1, \"later\": [], \"sha256\": " ZEROS ", \"parts\": [0, 0]}"));
    CHECK(!decodes(""));
    CHECK(!decodes("[]"));
    CHECK(!decodes("{\"size\":1,\"sha256\":" ZEROS "}"));
    CHECK(!decodes("{\"size\":1,\"sha256\":\"00\",\"parts\":[0]}"));
    CHECK(!decodes("{\"size\":1,\"sha256\":" ZEROS ",\"parts\":[-1]}"));
}

TEST(a_cut_moves_with_the_bytes_before_it)
{
    static uint64_t words[SPLIT_PART_BYTES_MAX / sizeof(uint64_t)];
    const struct span data = SPAN(words, sizeof words);
    for (uint64_t i = 0; i < COUNT_OF(words); i++)
        words[i] = hash_short(SPAN(&i, sizeof i));
    size_t cut = split_file_cut(data, SPLIT_PART_BYTES_MAX);
    CHECK(cut > SPLIT_PART_BYTES_MIN + 7 && cut < SPLIT_PART_BYTES_MAX);
    CHECK(split_file_cut(SPAN(data.data + 7, data.size - 7), SPLIT_PART_BYTES_MAX) == cut - 7);
    CHECK(split_file_cut(data, 1000) == 1000);
    CHECK(split_file_cut(SPAN(words, 5), SPLIT_PART_BYTES_MAX) == 5);
}

TEST_MAIN()
