#include "cmd/changeagent/print_name.h"

#include "common/err.h"
#include "tests/kit/test.h"

static bool shows(const char *name, const char *expected)
{
    SCOPED(bytes) shown = {0};
    print_name_append(&shown, SPAN_TEXT(name));
    return span_is(bytes_span(&shown), expected);
}

TEST(an_ordinary_name_is_shown_as_it_is)
{
    CHECK(shows("flags/dark", "flags/dark"));
    CHECK(shows("größe/日本 a\\b\"c", "größe/日本 a\\b\"c"));
}

TEST(spaces_that_would_be_missed_are_quoted)
{
    CHECK(shows("flags/dark ", "\"flags/dark \""));
    CHECK(shows(" a", "\" a\""));
    CHECK(shows("a  b", "\"a  b\""));
    CHECK(shows("", "\"\""));
}

TEST(hidden_characters_are_escaped)
{
    CHECK(shows("a\r", "\"a\\u{d}\""));
    CHECK(shows("a\xc2\xa0", "\"a\\u{a0}\""));
    CHECK(shows("a\xe2\x80\x8b", "\"a\\u{200b}\""));
    CHECK(shows("\xf3\xa0\x80\x81", "\"\\u{e0001}\""));
    CHECK(shows("a\xff", "\"a\\xff\""));
}

TEST(a_name_cannot_imitate_a_quoted_one)
{
    CHECK(shows("\"a\\u{d}\"", "\"\\\"a\\\\u{d}\\\"\""));
}

TEST_MAIN()
