/* refused_names_test.c - the table of refused names is bounded, and forgets. */
#include "api/core/refused_names.h"
#include "common/err.h"
#include "tests/kit/test.h"

#include <stdio.h>

TEST(the_least_recent_name_makes_room)
{
    struct refused_names names = {0};
    char name[16];
    for (unsigned i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "edge.%u", i);
        CHECK(refused_names_add(&names, SPAN_TEXT(name), 2ULL * i));
        CHECK(refused_names_add(&names, SPAN_TEXT("busy"), 2ULL * i + 1) == (i == 0));
    }
    CHECK(!refused_names_add(&names, SPAN_TEXT("edge.85"), 200));
    CHECK(refused_names_add(&names, SPAN_TEXT("edge.84"), 201));
}

TEST(a_name_is_forgotten_after_a_while)
{
    struct refused_names names = {0};
    SCOPED(bytes) packed = {0};
    CHECK(refused_names_add(&names, SPAN_TEXT("edge"), 0));
    refused_names_pack(&names, REFUSED_NAMES_KEEP_MS, &packed);
    CHECK(packed.size == 0);
    refused_names_pack(&names, REFUSED_NAMES_KEEP_MS - 1, &packed);
    CHECK(span_is(bytes_span(&packed), "\x81\xa4"
                                       "edge\x01"));
}

TEST_MAIN()
