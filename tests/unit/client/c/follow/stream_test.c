/* stream_test.c - following, against small nodes that lose, lie still and die. */
#include "client/c/follow/stream.h"

#include "tests/kit/client_kit.h"

static bool next_is(struct ca_follow *follow, uint64_t id)
{
    const struct ca_row *row;
    enum ca_code code = ca_follow_next(follow, 10000, &row);
    if (code != CA_OK || row->id != id || row->data_size != row->data.size) {
        print_error("wanted %llu, got code %d id %llu\n", (unsigned long long)id, (int)code,
                    row != NULL ? (unsigned long long)row->id : 0);
        return false;
    }
    return true;
}

static bool becomes_live(struct ca_follow *follow)
{
    const struct ca_row *row;
    for (uint64_t end = clock_now_ms() + 5000; clock_now_ms() < end;) {
        if (ca_follow_live(follow))
            return true;
        if (ca_follow_next(follow, 20, &row) != CA_AGAIN)
            return false;
    }
    return false;
}

TEST(a_follower_gets_everything_in_order)
{
    struct stage *stage = stage_open(1, 5000);
    struct ca_follow_options options = {0};
    struct ca_follow *follow;
    for (int i = 0; i < 5; i++)
        CHECK(put_text(stage->ca, "old", "red", NULL) == CA_OK);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    for (uint64_t id = 1; id <= 5; id++)
        CHECK(next_is(follow, id));
    CHECK(becomes_live(follow));
    int lists = atomic_load(&stage->nodes[0].lists_seen);
    for (uint64_t id = 6; id <= 20; id++) {
        CHECK(put_text(stage->ca, "new", "red", NULL) == CA_OK);
        CHECK(next_is(follow, id));
    }
    CHECK(atomic_load(&stage->nodes[0].lists_seen) == lists); /* all from the stream */
    CHECK(strncmp(ca_follow_cursor(follow), "ca1.", 4) == 0);
    stage_close(stage);
}

TEST(lost_events_are_healed)
{
    struct stage *stage = stage_open(1, 5000);
    struct ca_follow_options options = {.now = true};
    struct ca_follow *follow;
    CHECK(put_text(stage->ca, "old", NULL, NULL) == CA_OK);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(becomes_live(follow));
    atomic_store(&stage->nodes[0].lose_events, 3);
    for (int i = 0; i < 5; i++)
        CHECK(put_text(stage->ca, "new", NULL, NULL) == CA_OK);
    for (uint64_t id = 2; id <= 6; id++)
        CHECK(next_is(follow, id));
    CHECK(ca_follow_healed(follow) == 1);
    atomic_store(&stage->nodes[0].lose_events, 1); /* the last one: only progress tells */
    CHECK(put_text(stage->ca, "last", NULL, NULL) == CA_OK);
    CHECK(next_is(follow, 7));
    CHECK(ca_follow_healed(follow) == 2);
    stage_close(stage);
}

TEST(tags_are_followed_any_of_in_order)
{
    struct stage *stage = stage_open(1, 5000);
    const char *tags[] = {"red", "blue"}, *all[] = {"red", "green", "blue"};
    struct ca_follow_options options = {.tags = tags, .tag_count = 2};
    struct ca_follow *follow, *one;
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    options.tag_count = 1;
    CHECK(ca_follow_open(stage->ca, &options, &one) == CA_OK);
    CHECK(becomes_live(follow) && becomes_live(one));
    for (int i = 0; i < 9; i++)
        CHECK(put_text(stage->ca, "new", all[i % 3], NULL) == CA_OK);
    for (uint64_t id = 1; id <= 9; id++)
        CHECK(id % 3 == 2 || next_is(follow, id));
    CHECK(next_is(one, 1) && next_is(one, 4) && next_is(one, 7));
    ca_follow_close(follow);
    stage_close(stage);
}

TEST(a_silent_node_is_left_without_a_gap)
{
    struct stage *stage = stage_open(2, 20000);
    struct ca_follow_options options = {0};
    struct ca_follow *follow;
    warm_up(stage, 2);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(put_text(stage->ca, "one", NULL, NULL) == CA_OK);
    CHECK(next_is(follow, 1) && becomes_live(follow));
    for (int i = 0; i < 2; i++) { /* whichever it follows loses all from here on */
        atomic_store(&stage->nodes[i].no_progress, i == 0);
        atomic_store(&stage->nodes[i].lose_events, i == 0 ? 1000 : 0);
    }
    for (int i = 0; i < 3; i++)
        CHECK(put_text(stage->ca, "more", NULL, NULL) == CA_OK);
    for (uint64_t id = 2; id <= 4; id++)
        CHECK(next_is(follow, id));
    stage_close(stage);
}

TEST(a_follower_goes_on_after_its_node_was_killed)
{
    struct stage *stage = stage_open(2, 20000);
    struct ca_follow_options options = {0};
    struct ca_follow *follow;
    warm_up(stage, 2);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(put_text(stage->ca, "one", NULL, NULL) == CA_OK);
    CHECK(next_is(follow, 1) && becomes_live(follow));
    fake_stop(&stage->nodes[0]);
    for (int i = 0; i < 3; i++)
        CHECK(put_text(stage->ca, "more", NULL, NULL) == CA_OK);
    for (uint64_t id = 2; id <= 4; id++)
        CHECK(next_is(follow, id));
    stage_close(stage);
}

TEST(a_follower_resumes_at_its_cursor)
{
    struct stage *stage = stage_open(1, 5000);
    struct ca_follow_options options = {0};
    struct ca_follow *follow;
    char cursor[256];
    for (int i = 0; i < 4; i++)
        CHECK(put_text(stage->ca, "x", NULL, NULL) == CA_OK);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(next_is(follow, 1) && next_is(follow, 2));
    snprintf(cursor, sizeof cursor, "%s", ca_follow_cursor(follow));
    ca_follow_close(follow);
    options.cursor = cursor;
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(next_is(follow, 3) && next_is(follow, 4));
    options.cursor = "nonsense";
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_USAGE);
    stage_close(stage);
}

static void cut(struct stage *stage, int first_id)
{
    atomic_store(&stage->nodes[0].first_id, first_id);
    atomic_store(&stage->nodes[1].first_id, first_id);
}

TEST(all_tags_below_a_path_are_followed)
{
    struct stage *stage = stage_open(2, 5000);
    const char *tags[] = {"a/*", "red"}, *all[] = {"a", "a/b", "ab", "a/b/c", "red"};
    struct ca_follow_options options = {.now = true, .tags = tags, .tag_count = 2};
    struct ca_follow *follow;
    warm_up(stage, 2);
    CHECK(put_text(stage->ca, "old", "a/b", NULL) == CA_OK);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK && becomes_live(follow));
    for (int i = 0; i < 5; i++)
        CHECK(put_text(stage->ca, "new", all[i], NULL) == CA_OK);
    CHECK(next_is(follow, 3) && next_is(follow, 5) && next_is(follow, 6));
    fake_stop(&stage->nodes[0]);
    CHECK(put_text(stage->ca, "new", "a/d", NULL) == CA_OK && next_is(follow, 7));
    stage_close(stage);
}

/* Of the tags, all, and none: each alone, and together. */
TEST(tags_are_combined)
{
    struct stage *stage = stage_open(2, 5000);
    const char *tags[] = {"red"}, *no[] = {"old", "a/*"};
    struct ca_follow_options options = {.no_tags = no, .no_count = 2};
    struct ca_follow *follow, *both;
    warm_up(stage, 1);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    options =
        (struct ca_follow_options){.all_tags = tags, .all_count = 1, .no_tags = no, .no_count = 1};
    CHECK(ca_follow_open(stage->ca, &options, &both) == CA_OK);
    CHECK(put_text(stage->ca, "1", "red", NULL) == CA_OK &&
          put_text(stage->ca, "2", "a/b", NULL) == CA_OK);
    CHECK(put_text(stage->ca, "3", "blue", NULL) == CA_OK &&
          put_text(stage->ca, "4", "old", NULL) == CA_OK);
    CHECK(put_text(stage->ca, "5", "red", NULL) == CA_OK);
    CHECK(next_is(follow, 1) && next_is(follow, 3) && next_is(follow, 5));
    CHECK(next_is(both, 1) && next_is(both, 5));
    options = (struct ca_follow_options){.all_tags = tags, .all_count = 65};
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_USAGE);
    stage_close(stage);
}

static bool becomes_live_elsewhere(struct ca_follow *follow, uint32_t slot)
{
    const struct ca_row *row;
    while (follow->slot == slot || follow->slot == CLIENT_ANY)
        if (ca_follow_next(follow, 20, &row) != CA_AGAIN)
            return false;
    return becomes_live(follow);
}

/* Its position is behind the cut, but its tags have had no change since. */
static void follow_over_a_cut(uint32_t tag_count)
{
    struct stage *stage = stage_open(2, 20000);
    const char *tags[] = {"red", "green"};
    struct ca_follow_options options = {.tags = tags, .tag_count = tag_count};
    struct ca_follow *follow;
    warm_up(stage, 2);
    CHECK(put_text(stage->ca, "first", "red", NULL) == CA_OK);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(next_is(follow, 1) && becomes_live(follow));
    for (int i = 0; i < 5; i++)
        CHECK(put_text(stage->ca, "other", "blue", NULL) == CA_OK);
    cut(stage, 5);
    uint32_t slot = follow->slot;
    fake_stop(&stage->nodes[slot]);
    CHECK(becomes_live_elsewhere(follow, slot));
    CHECK(strstr(ca_follow_cursor(follow), ".6.") != NULL); /* beyond the others */
    CHECK(put_text(stage->ca, "next", "red", NULL) == CA_OK);
    CHECK(next_is(follow, 7));
    stage_close(stage);
}

TEST(a_follower_of_quiet_tags_goes_on_after_a_cut)
{
    follow_over_a_cut(1);
    follow_over_a_cut(2);
}

TEST(what_was_cut_before_it_was_returned_ends_a_follower)
{
    struct stage *stage = stage_open(1, 5000);
    const char *tag = "red";
    const struct ca_row *row;
    struct ca_follow_options options = {.tags = &tag, .tag_count = 1};
    struct ca_follow *follow;
    for (int i = 0; i < 5; i++)
        CHECK(put_text(stage->ca, "x", i == 2 ? "red" : "blue", NULL) == CA_OK);
    cut(stage, 5);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(ca_follow_next(follow, 10000, &row) == CA_TRUNCATED);
    CHECK(ca_last_error(stage->ca)->first_id == 5);
    options.since = 3;
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK && becomes_live(follow));
    options = (struct ca_follow_options){.since = 3};
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    CHECK(ca_follow_next(follow, 10000, &row) == CA_TRUNCATED);
    stage_close(stage);
}

TEST_MAIN()
