/* path_pattern_test.c - which paths a pattern matches. */
#include "delivery/source/path_pattern.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

TEST(two_asterisks_match_any_depth_including_none)
{
    static const char *const pairs[][2] = {
        {"**/.env", ".env"},       {"**/.env", "a/.env"},   {"**/.env", "a/b/.env"},
        {"a/**/k", "a/k"},         {"a/**/k", "a/b/c/k/x"}, {"/**/b/**/k", "a/b/b/c/k"},
        {"a/**.key", "a/b/c.key"}, {"a/**.key", "a/c.key"}, {"a/**", "a/b/c"},
        {"**/*.key", "c.key"},     {"**/**/k", "k"},        {"a**z", "d/abz"},
        {"a/b**/k", "a/bc/d/k"},   {"a/[**]", "a/*"},       {"a/\\**", "a/*b"},
    };
    for (size_t i = 0; i < COUNT_OF(pairs); i++)
        CHECK(path_pattern_matches(pairs[i][0], pairs[i][1]));
}

TEST(two_asterisks_do_not_match_other_names)
{
    static const char *const pairs[][2] = {
        {"**/.env", "a.env"}, {"**/.env", "a/b.env"},   {"a/**/k", "b/a/k"}, {"a/**/k", "a/bk"},
        {"a/**", "a"},        {"a/*.key", "a/b/c.key"}, {"a/b**/k", "a/bk"}, {"a/\\**k", "a/*/k"},
    };
    for (size_t i = 0; i < COUNT_OF(pairs); i++)
        CHECK(!path_pattern_matches(pairs[i][0], pairs[i][1]));
}
