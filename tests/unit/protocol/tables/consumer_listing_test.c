/* Patterns for the names of consumers, and the list for clients that do not read pages. */
#include "protocol/tables/consumer_listing.h"

#include "tests/kit/test.h"

static bool matches(const char *pattern, const char *name)
{
    return consumer_listing_matches(SPAN_TEXT(pattern), SPAN_TEXT(name));
}

TEST(a_pattern_matches_the_whole_name)
{
    CHECK(matches("", "a") && matches("*", "a") && matches("a**", "a") && matches("?", "a"));
    CHECK(matches("edge.*", "edge.") && matches("*.fra-?", "edge.fra.fra-1"));
    CHECK(matches("*a*ab", "aaab") && !matches("*a*ab", "ab"));
    CHECK(!matches("edge", "edge.1") && !matches("edge.*", "edge") && !matches("??", "a"));
}

TEST(a_long_name_is_in_the_unpaged_list_only_if_it_is_requested)
{
    SCOPED(consumer_set) set = {0};
    SCOPED(bytes) rows = {0};
    const struct span all = {0}, name = SPAN_TEXT("a.34567890123456789012345678901234567890");
    consumer_set_store(&set, &(struct consumer_row){.name = name});
    CHECK(consumer_listing_encode_unpaged(&set, all, all, &rows) == 0);
    CHECK(consumer_listing_encode_unpaged(&set, SPAN_TEXT("a"), name, &rows) == 1);
    CHECK(consumer_listing_encode_unpaged(&set, SPAN_TEXT("b"), name, &rows) == 0);
    consumer_set_store(&set, &(struct consumer_row){.name = SPAN(name.data, 39)});
    CHECK(consumer_listing_encode_unpaged(&set, all, all, &rows) == 1);
}

TEST_MAIN()
