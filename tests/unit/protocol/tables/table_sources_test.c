#include "protocol/tables/table_sources.h"

#include "tests/kit/test.h"

static const struct table_source example = {.history = 0x00ab000000000001,
                                            .run = "1799.16384.77",
                                            .database = "0123abcd",
                                            .tags = "shop/*/price",
                                            .need = TABLE_NEEDS_REPAIR,
                                            .deletions = 7};

TEST(a_source_is_read_back_and_a_part_of_it_is_not)
{
    char text[TABLE_SOURCE_TEXT_MAX], again[TABLE_SOURCE_TEXT_MAX];
    struct table_source found;
    table_source_print(&example, text);
    CHECK(table_source_parse(SPAN_TEXT(text), &found) && found.history == example.history);
    table_source_print(&found, again);
    CHECK(strcmp(text, again) == 0);
    for (size_t size = 0; size < strlen(text); size++)
        CHECK(!table_source_parse(SPAN(text, size), &found) && found.run[0] == '\0');
}

TEST(only_the_terms_that_can_match_its_tags_overlap_a_table)
{
    const char *const overlapping[] = {"*", "shop/*", "shop/acme/*", "shop/acme/price"};
    const char *const apart[] = {"shop", "shop/acme", "shop/acme/order", "shop/acme/price/*",
                                 "shops/*"};
    for (size_t i = 0; i < COUNT_OF(overlapping); i++)
        CHECK(table_source_overlaps(&example, SPAN_TEXT(overlapping[i])));
    for (size_t i = 0; i < COUNT_OF(apart); i++)
        CHECK(!table_source_overlaps(&example, SPAN_TEXT(apart[i])));
    const struct table_source unpublished = {.tags = TABLE_SOURCE_NO_TAGS};
    CHECK(!table_source_overlaps(&unpublished, SPAN_TEXT("*")) &&
          !table_source_holds(&unpublished, 1));
}

TEST_MAIN()
