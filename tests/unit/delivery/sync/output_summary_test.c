/* output_summary_test.c - which part of a command's output is reported. */
#include "delivery/sync/output_summary.h"

#include "common/err.h"
#include "common/text.h"
#include "tests/kit/test.h"

static void repeat(struct output_summary *summary, const char *text, int count)
{
    for (int i = 0; i < count; i++)
        output_summary_add(summary, SPAN_TEXT(text));
}

TEST(short_output_is_one_line_without_the_directory)
{
    SCOPED(output_summary)
    summary = {.hidden = {SPAN_TEXT("/new/")}, .watched = SPAN_TEXT("/live/")};
    repeat(&summary, " first\n\n\terror  in /ne", 1);
    repeat(&summary, "w/a", 1);
    CHECK(strcmp(output_summary_finish(&summary), "first error in a") == 0);
    CHECK(!summary.names_watched);
}

TEST(the_first_error_is_found_among_any_number_of_other_lines)
{
    SCOPED(output_summary) summary = {.watched = SPAN_TEXT("/live/")};
    repeat(&summary, "Checking rules/error.yml\n  SUCCESS: 0 failed\n[warn] lookup failed\n", 999);
    repeat(&summary, "  FAILED:\n/live/b.yml: 5:11: no such field\n", 1);
    repeat(&summary, "  SUCCESS: 6 rules found\nerror: another\n", 999);
    CHECK(string_starts_with(output_summary_finish(&summary), "FAILED: /live/b.yml: 5:11: no su"));
    CHECK(summary.names_watched);
    CHECK(summary.kept.size < 2000);
}

TEST(without_a_known_word_the_last_lines_are_kept)
{
    SCOPED(output_summary) summary = {0};
    repeat(&summary, "  File check.py, line 7, in main\n", 999);
    repeat(&summary, "KeyError: port\n", 1);
    struct span text = SPAN_TEXT(output_summary_finish(&summary));
    CHECK(text.size <= 160);
    CHECK(span_ends_with(text, SPAN_TEXT("in main KeyError: port")));
}

TEST_MAIN()
