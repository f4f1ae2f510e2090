/* limit_text_test.c - a limit that is exceeded is named with the size and the limit. */
#include "protocol/log/limit_text.h"

#include "protocol/wire.h"
#include "tests/kit/test.h"

#include <string.h>

static const char filler[1 << 16];

/* Whether a put of `count` such changes is over a limit, and the text has these words. */
static bool says(const struct change *change, uint32_t count, const struct change_limits *limits,
                 const char *words)
{
    SCOPED(bytes) body = {0};
    char text[LIMIT_TEXT_MAX] = "";
    uint32_t counted;
    change_body_begin(&body, count);
    for (uint32_t i = 0; i < count; i++)
        change_body_add(&body, change);
    struct span whole = bytes_span(&body);
    bool is_over = change_body_check(whole, CHANGE_PUT, limits, &counted, NULL) == ERR_LIMIT;
    bool fine = limit_text(whole, limits, text) == is_over && strstr(text, words) != NULL;
    if (!fine)
        print_message("%s\n", text);
    return fine && is_over == (*words != 0);
}

TEST(each_limit_is_named_with_the_size)
{
    struct change_limits limits = change_limits_default;
    struct change change = {.data = SPAN(filler, 1000)};
    limits.data_apart = false;
    CHECK(says(&change, 2, &limits, ""));
    limits.change_bytes_max = 1020;
    CHECK(says(&change, 1, &limits, "1021 bytes") && says(&change, 1, &limits, "1020"));
    limits.change_bytes_max = 1021;
    CHECK(says(&change, 1, &limits, ""));
    limits.body_bytes_max = 1000;
    CHECK(says(&change, 1, &limits, "1031 bytes") && says(&change, 1, &limits, "1000"));
    limits = change_limits_default;
    limits.changes_max = 2;
    CHECK(says(&change, 3, &limits, "3 changes") && says(&change, 3, &limits, "allows 2"));
}

TEST(where_the_data_counts_alone_its_size_is_named)
{
    struct change_limits limits = change_limits_default;
    struct change change = {.data = SPAN(filler, 1001), .has_key = true, .key = SPAN("k", 1)};
    limits.change_bytes_max = 1000;
    limits.data_apart = true;
    CHECK(says(&change, 1, &limits, "data has 1001 bytes"));
    change.data.size = 1000;
    CHECK(says(&change, 1, &limits, ""));
}

TEST(the_limits_of_fields_are_named_too)
{
    const struct change_limits *limits = &change_limits_default;
    struct change key = {.has_key = true, .key = SPAN("kkkk", 4)};
    struct change tags = {.tags = {.at = {SPAN("a", 1), SPAN("b", 1)}, .count = 2}};
    struct change_limits one_tag = *limits;
    one_tag.tags_max = 1;
    CHECK(says(&key, 1, limits, "") && says(&tags, 1, limits, ""));
    CHECK(says(&tags, 1, &one_tag, "2 tags") && says(&tags, 1, &one_tag, "allows 1"));
    key.key = SPAN(filler, 1025);
    CHECK(says(&key, 1, limits, "key has 1025 bytes") && says(&key, 1, limits, "1024"));
    key.key.size = 1;
    key.ctype = SPAN(filler, 129);
    CHECK(says(&key, 1, limits, "ctype has 129 bytes"));
    tags.tags.at[1] = SPAN("x", 1);
    one_tag.tags_max = 2;
    one_tag.tag_bytes_max = 0;
    CHECK(says(&tags, 1, &one_tag, "tag has 1 bytes"));
}

TEST(a_body_that_cannot_be_read_is_over_no_limit)
{
    char text[LIMIT_TEXT_MAX];
    CHECK(!limit_text(SPAN("", 0), &change_limits_default, text));
    CHECK(!limit_text(SPAN("\x81\xa7"
                           "changes\x93",
                           10),
                      &change_limits_default, text));
    CHECK(!limit_text(SPAN("\x81\xa7"
                           "changes\x05",
                           10),
                      &change_limits_default, text));
    CHECK(!limit_text(SPAN("\x81\xa7"
                           "changes\x91\x05",
                           11),
                      &change_limits_default, text));
}

TEST_MAIN()
