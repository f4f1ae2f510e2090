/* unified_diff_test.c - the format of hunks, and that they lead from one text to the other. */
#include "common/err.h"
#include "common/text.h"
#include "delivery/diff/unified_diff.h"
#include "tests/kit/test.h"

#include <stdlib.h>

static bool gives(const char *from, const char *to, const char *expected)
{
    SCOPED(bytes) hunks = {0};
    unified_diff(SPAN_TEXT(from), SPAN_TEXT(to), &hunks);
    return span_is(bytes_span(&hunks), expected);
}

TEST(hunks_have_the_format_of_diff)
{
    CHECK(gives("", "", ""));
    CHECK(gives("a\n", "a\n", ""));
    CHECK(gives("a\n", "b\n", "@@ -1 +1 @@\n-a\n+b\n"));
    CHECK(gives("", "a\nb\n", "@@ -0,0 +1,2 @@\n+a\n+b\n"));
    CHECK(gives("a\n", "", "@@ -1 +0,0 @@\n-a\n"));
    CHECK(gives("a", "a\n", "@@ -1 +1 @@\n-a\n\\ No newline at end of file\n+a\n"));
}

TEST(changes_more_than_six_lines_apart_get_separate_hunks)
{
    CHECK(gives("a\n1\n2\n3\n4\n5\n6\nb\n", "1\n2\n3\n4\n5\n6\n",
                "@@ -1,8 +1,6 @@\n-a\n 1\n 2\n 3\n 4\n 5\n 6\n-b\n"));
    CHECK(gives("a\n1\n2\n3\n4\n5\n6\n7\nb\n", "1\n2\n3\n4\n5\n6\n7\n",
                "@@ -1,4 +1,3 @@\n-a\n 1\n 2\n 3\n@@ -6,4 +5,3 @@\n 5\n 6\n 7\n-b\n"));
}

/* Applies hunks to a text whose lines have two bytes. Returns the number of edits. */
static size_t patch(struct span from, struct span hunks, struct bytes *out)
{
    size_t at = 0, edits = 0;
    while (hunks.size > 0) {
        struct span line = span_take_line(&hunks);
        if (line.data[0] == '@') {
            size_t begin =
                from.size > 0 ? 2 * (strtoul((const char *)line.data + 4, NULL, 10) - 1) : 0;
            CHECK(begin >= at);
            bytes_append(out, from.data + at, begin - at);
            at = begin;
            continue;
        }
        if (line.data[0] != '+') {
            CHECK(at < from.size && from.data[at] == line.data[1]);
            at += 2;
        }
        if (line.data[0] != '-')
            bytes_append(out, line.data + 1, 2);
        edits += line.data[0] != ' ';
    }
    bytes_append(out, from.data + at, from.size - at);
    return edits;
}

static size_t check_round_trip(struct span from, struct span to)
{
    SCOPED(bytes) hunks = {0};
    SCOPED(bytes) patched = {0};
    unified_diff(from, to, &hunks);
    size_t edits = patch(from, bytes_span(&hunks), &patched);
    CHECK(span_equal(bytes_span(&patched), to));
    return edits;
}

static struct span draw(unsigned *seed, char *text, size_t lines, int letters)
{
    for (size_t i = 0; i < lines; i++) {
        text[2 * i] = (char)('a' + rand_r(seed) % letters);
        text[2 * i + 1] = '\n';
    }
    return SPAN(text, 2 * lines);
}

enum { SHORT = 30, LONG = 20000 };

static size_t fewest_edits(struct span from, struct span to)
{
    size_t common[SHORT + 1][SHORT + 1] = {0}, rows = from.size / 2, columns = to.size / 2;
    for (size_t i = 1; i <= rows; i++)
        for (size_t j = 1; j <= columns; j++)
            common[i][j] = from.data[2 * i - 2] == to.data[2 * j - 2]
                               ? common[i - 1][j - 1] + 1
                               : max_u64(common[i - 1][j], common[i][j - 1]);
    return rows + columns - 2 * common[rows][columns];
}

TEST(random_texts_get_the_fewest_edits)
{
    char one[2 * SHORT], other[2 * SHORT];
    for (unsigned round = 0, seed = 1; round < 3000; round++) {
        int letters = 1 + (int)(round % 5);
        struct span from = draw(&seed, one, (size_t)rand_r(&seed) % SHORT, letters);
        struct span to = draw(&seed, other, (size_t)rand_r(&seed) % SHORT, letters);
        CHECK(check_round_trip(from, to) == fewest_edits(from, to));
    }
}

TEST(texts_with_too_many_differences_are_replaced_as_a_whole)
{
    static char one[2 * LONG], other[2 * LONG];
    unsigned seed = 1;
    struct span from = draw(&seed, one, LONG, 26), to = draw(&seed, other, LONG, 26);
    CHECK(check_round_trip(from, to) > 2 * LONG - 20);
}

TEST_MAIN()
