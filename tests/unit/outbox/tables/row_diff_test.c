/* row_diff_test.c - the differences that are found are those that were made. */
#include "outbox/tables/row_diff.h"

#include "common/err.h"
#include "tests/kit/test.h"

#include <stdlib.h>

enum { KEYS = 20000 };
enum { EQUAL = DIFFERENCE_KINDS, RETAGGED, WRITTEN, CASES };

static void add(struct row_diff *diff, enum sighting_source source, uint32_t number,
                const char *tags, const char *digest)
{
    char key[16];
    snprintf(key, sizeof key, "%u", number);
    row_diff_add(diff, &(struct sighting){source, 0, SPAN_TEXT(key), SPAN_TEXT(tags),
                                          SPAN_TEXT(digest), number});
}

static void check_kind(struct row_diff *diff, const uint8_t *cases, enum difference_kind kind)
{
    struct difference found;
    row_diff_select(diff, 0, kind);
    for (uint32_t i = 0; i < KEYS; i++) {
        if (cases[i] != kind && (cases[i] != RETAGGED || kind != DIFFERENCE_CHANGED))
            continue;
        CHECK(row_diff_next(diff, &found) && strtoul(found.key, NULL, 10) == i);
        CHECK((found.old_tags != NULL) == (cases[i] == RETAGGED || kind == DIFFERENCE_EXTRA));
    }
    CHECK(!row_diff_next(diff, &found) && diff->error == NULL);
}

TEST(each_difference_is_found_among_few_or_many_equal_keys)
{
    static uint8_t cases[KEYS];
    unsigned seed = 1;
    for (int rarity = 1; rarity < 10 * KEYS; rarity *= 20) {
        SCOPED(row_diff) diff = {0};
        row_diff_open(&diff);
        for (uint32_t i = 0; i < KEYS; i++) {
            cases[i] = rand_r(&seed) % rarity == 0 ? (uint8_t)(rand_r(&seed) % CASES) : EQUAL;
            if (cases[i] != DIFFERENCE_MISSING)
                add(&diff, SIGHTING_IN_LOG, i, cases[i] == RETAGGED ? "old" : "tag", "aa");
        }
        for (uint32_t i = 0; i < KEYS; i++) {
            bool is_changed = cases[i] == DIFFERENCE_CHANGED || cases[i] == WRITTEN;
            const char *digest = is_changed ? "bb" : "aa";
            if (cases[i] != DIFFERENCE_EXTRA)
                add(&diff, SIGHTING_IN_TABLE, i, "tag", cases[i] == DIFFERENCE_UNFIT ? "" : digest);
            if (cases[i] == WRITTEN)
                add(&diff, SIGHTING_OF_WRITE, i, "", "");
        }
        row_diff_find(&diff);
        for (enum difference_kind kind = 0; kind < DIFFERENCE_KINDS; kind++)
            check_kind(&diff, cases, kind);
    }
}

TEST(a_file_that_cannot_be_created_is_an_error)
{
    SCOPED(row_diff) diff = {0};
    CHECK(setenv("TMPDIR", "/nonexistent", 1) == 0);
    row_diff_open(&diff);
    CHECK(unsetenv("TMPDIR") == 0);
    add(&diff, SIGHTING_IN_LOG, 1, "tag", "aa");
    row_diff_find(&diff);
    CHECK(diff.error != NULL);
}

TEST_MAIN()
