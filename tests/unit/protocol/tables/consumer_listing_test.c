/* Patterns for the names of consumers, and the list for clients that do not read pages. */
#include "protocol/tables/consumer_listing.h"

#include "tests/kit/test.h"

#include <stdio.h>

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
    CHECK(consumer_listing_encode_unpaged(&(struct table_context){0}, &set, all, all, &rows) == 0);
    CHECK(consumer_listing_encode_unpaged(&(struct table_context){0}, &set, SPAN_TEXT("a"), name,
                                          &rows) == 1);
    CHECK(consumer_listing_encode_unpaged(&(struct table_context){0}, &set, SPAN_TEXT("b"), name,
                                          &rows) == 0);
    consumer_set_store(&set, &(struct consumer_row){.name = SPAN(name.data, 39)});
    CHECK(consumer_listing_encode_unpaged(&(struct table_context){0}, &set, all, all, &rows) == 1);
}

TEST(a_search_visits_every_match_and_few_other_rows)
{
    static const struct {
        const char *pattern;
        uint32_t visits;
    } cases[] = {{"", 2002}, {"*7", 2002}, {"e.1*", 1113}, {"e.19?", 112},
                 {"e.1", 3}, {"e.1@f", 2}, {"e.2000", 1},  {"z", 1}};
    SCOPED(consumer_set) set = {0};
    char name[16];
    for (uint32_t i = 0; i < 2000; i++) {
        snprintf(name, sizeof name, "e.%u", i);
        consumer_set_store(&set, &(struct consumer_row){.name = SPAN_TEXT(name)});
    }
    consumer_set_store(
        &set, &(struct consumer_row){.name = SPAN_TEXT("e.1@f"), .kind = CONSUMER_REJECTED});
    consumer_set_store(&set, &(struct consumer_row){.name = SPAN_TEXT("more-00000000@e"),
                                                    .kind = CONSUMER_REJECTED_MANY});
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct span pattern = SPAN_TEXT(cases[i].pattern);
        const struct consumer_search search = consumer_listing_search(&set, pattern);
        uint32_t visits = 0;
        for (uint32_t slot = 0; slot < set.count; slot++) {
            bool is_visited = consumer_listing_next(&search, slot) == slot;
            const struct consumer_row row = consumer_set_at(&set, slot);
            CHECK(is_visited || !consumer_listing_matches_row(pattern, &row));
            visits += is_visited;
        }
        CHECK(visits == cases[i].visits);
    }
}

TEST_MAIN()
