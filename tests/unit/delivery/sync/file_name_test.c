/* file_name_test.c - which keys can be files. */
#include "delivery/sync/file_name.h"

#include "tests/kit/test.h"

TEST(a_name_that_leaves_the_directory_or_has_another_spelling_is_rejected)
{
    static const char *const names[] = {"",     ".",   "..",   "/",      "/a",  "a/",
                                        "a//b", "./a", "../a", "a/../b", "a/.", "a/.."};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        CHECK(file_name_problem(SPAN_TEXT(names[i])) != NULL);
    CHECK(file_name_problem(SPAN("a\0b", 3)) != NULL);
}

TEST(every_other_name_is_a_file)
{
    static const char *const names[] = {"a", "...", ".a", "..a/b..", "a b/$(c)", "-", "\\", "\n"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        CHECK(file_name_problem(SPAN_TEXT(names[i])) == NULL);
}

TEST(a_component_has_at_most_255_bytes)
{
    char name[600];
    memset(name, 'n', sizeof name);
    name[255] = '/';
    CHECK(file_name_problem(SPAN(name, 511)) == NULL);
    CHECK(file_name_problem(SPAN(name, 512)) != NULL);
}

TEST_MAIN()
