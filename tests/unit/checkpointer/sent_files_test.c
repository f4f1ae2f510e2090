#include "checkpointer/sent_files.h"

#include "tests/kit/test.h"

#include <stdio.h>

#define S UINT64_C(1000000000)

static void update(struct sent_files *files, const char *listed, uint64_t now)
{
    sent_files_update(files, "c1/", &listed, listed != NULL, now);
}

TEST(a_file_that_is_not_listed_expires_after_takeover_s)
{
    SCOPED(sent_files) files = {0};
    CHECK(sent_files_add(&files, "c1/all/a", 100 * S) == ERR_NONE && files.changed);
    CHECK(sent_files_expired(&files, "c1/", 109 * S, 10) == NULL);
    CHECK(strcmp(sent_files_expired(&files, "c1/", 110 * S, 10), "c1/all/a") == 0);
    sent_files_remove(&files, "c1/all/a");
    CHECK(files.count == 0 && sent_files_expired(&files, "c1/", 110 * S, 10) == NULL);
}

TEST(a_file_that_is_still_needed_does_not_expire)
{
    SCOPED(sent_files) files = {0};
    CHECK(sent_files_add(&files, "c1/all/a", 100 * S) == ERR_NONE);
    CHECK(sent_files_add(&files, "c1/all/a", 109 * S) == ERR_NONE && files.count == 1);
    CHECK(sent_files_expired(&files, "c1/", 118 * S, 10) == NULL);
    CHECK(sent_files_expired(&files, "c1/", 119 * S, 10) != NULL);
}

TEST(a_listed_file_stays_until_it_is_no_longer_listed)
{
    SCOPED(sent_files) files = {0};
    CHECK(sent_files_add(&files, "c1/all/a", 100 * S) == ERR_NONE);
    update(&files, "c1/all/a", 105 * S);
    CHECK(sent_files_expired(&files, "c1/", 900 * S, 10) == NULL);
    update(&files, NULL, 900 * S);
    CHECK(sent_files_expired(&files, "c1/", 909 * S, 10) == NULL);
    CHECK(sent_files_expired(&files, "c1/", 910 * S, 10) != NULL);
}

TEST(files_of_another_cluster_are_left_alone)
{
    SCOPED(sent_files) files = {0};
    CHECK(sent_files_add(&files, "c2/all/a", 100 * S) == ERR_NONE);
    update(&files, NULL, 200 * S);
    CHECK(sent_files_expired(&files, "c1/", 900 * S, 10) == NULL);
    CHECK(sent_files_expired(&files, "c2/", 900 * S, 10) != NULL);
}

TEST(the_table_survives_as_text_and_damage_ends_it)
{
    SCOPED(sent_files) files = {0}, again = {0}, damaged = {0};
    SCOPED(bytes) text = {0};
    CHECK(sent_files_add(&files, "c1/all/a", 7) == ERR_NONE);
    CHECK(sent_files_add(&files, "c1/tag-x.2f/b", 0) == ERR_NONE);
    sent_files_save(&files, &text);
    CHECK(span_is(bytes_span(&text), "7 c1/all/a\n0 c1/tag-x.2f/b\n"));
    CHECK(sent_files_load(&again, bytes_span(&text)) == ERR_NONE && again.count == 2);
    CHECK(again.at[0].unlisted_since == 7 && strcmp(again.at[1].path, "c1/tag-x.2f/b") == 0);
    static const char *const wrong[] = {"7 a\n8", "x a\n", "7\n", "7 /etc/a\n", "7 c1/../../a\n"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        CHECK(sent_files_load(&damaged, SPAN_TEXT(wrong[i])) == ERR_CORRUPT);
    CHECK(damaged.count == 1 && strcmp(damaged.at[0].path, "a") == 0);
}

TEST(too_many_files_are_refused)
{
    SCOPED(sent_files) files = {0};
    char path[32];
    for (int i = 0; i < SENT_FILES_MAX; i++) {
        snprintf(path, sizeof path, "c1/%d", i);
        CHECK(sent_files_add(&files, path, 1) == ERR_NONE);
    }
    CHECK(sent_files_add(&files, "c1/1", 1) == ERR_NONE);
    CHECK(sent_files_add(&files, "c1/one more", 1) == ERR_LIMIT);
}

TEST_MAIN()
