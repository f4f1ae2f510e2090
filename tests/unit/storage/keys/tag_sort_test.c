/* tag_sort_test.c - the index would hide a wrong order, and only write far more pages. */
#include "storage/keys/tag_sort.h"

#include "tests/kit/test.h"

#include <stdlib.h>
#include <unistd.h>

TEST(uses_come_back_by_term_and_then_by_id)
{
    enum { TERMS = 100, IDS = 200, COUNT = TERMS * IDS };
    char path[] = "/tmp/tag-sort-XXXXXX";
    SCOPED(store) store = {0};
    SCOPED(tag_sorter) sorter = {0};
    const struct tag_use *first;
    CHECK(close(mkstemp(path)) == 0);
    CHECK_NUMBER(store_open_scratch(&store, path), ERR_NONE);
    CHECK_NUMBER(tag_sorter_open(&sorter, &store, 40000), ERR_NONE);
    for (uint64_t i = 0; i < COUNT; i++) {
        uint64_t rank = i * 7919 % COUNT;
        const struct tag_use use = {rank / IDS, rank % IDS, SPAN_TEXT("a key")};
        CHECK_NUMBER(tag_sorter_add(&sorter, &use), ERR_NONE);
    }
    for (uint64_t rank = 0; rank < COUNT; rank++) {
        CHECK_NUMBER(tag_sorter_first(&sorter, &first), ERR_NONE);
        CHECK_NUMBER(first->term * IDS + first->id, rank);
        CHECK_SPAN(first->key, SPAN_TEXT("a key"));
        CHECK_NUMBER(tag_sorter_remove_first(&sorter), ERR_NONE);
    }
    CHECK_NUMBER(tag_sorter_first(&sorter, &first), ERR_NONE);
    CHECK(first == NULL);
}

TEST_MAIN()
