/* follow_test.c - the gap rule, as transcripts: what comes, and what must be done. */
#include "client/c/follow/follow.h"

#include "tests/kit/test.h"

/* One line of a transcript. */
struct line {
    enum { EVENT, PROGRESS, HEARD, ROW, PAGE, MOVED, SILENT } kind;
    uint64_t a,
        b; /* EVENT id prev; PROGRESS topic prev; HEARD contact head; ROW id; PAGE scanned at_end */
    uint64_t now_ms;
    int verdict; /* enum follow_verdict, or true and false */
};

static int play(struct follow *follow, const struct line *line)
{
    switch (line->kind) {
    case EVENT:
        return (int)follow_on_event(follow, 0, line->a, line->b, line->now_ms);
    case PROGRESS:
        return (int)follow_on_progress(follow, (uint32_t)line->a, line->b, line->b, line->now_ms);
    case HEARD:
        follow_on_heartbeat(follow, line->b, line->a, line->now_ms);
        return 0;
    case ROW:
        return (int)follow_on_row(follow, line->a);
    case PAGE:
        return follow_on_page_end(follow, line->a, line->b != 0, line->now_ms);
    case MOVED:
        follow_moved(follow, line->now_ms);
        return 0;
    default:
        return follow_is_silent(follow, line->now_ms);
    }
}

static void play_all(struct follow *follow, const struct line *lines, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int got = play(follow, &lines[i]);
        if (got != lines[i].verdict)
            fail_msg("line %zu: %d, not %d", i + 1, got, lines[i].verdict);
    }
}

#define PLAY(follow, ...)                                \
    play_all(follow, (const struct line[]){__VA_ARGS__}, \
             sizeof((const struct line[]){__VA_ARGS__}) / sizeof(struct line))

TEST(a_list_comes_first_then_the_stream)
{
    struct follow follow;
    follow_begin(&follow, 1, 0, 0);
    CHECK(follow.state == FOLLOW_CATCHING_UP);
    PLAY(&follow, {ROW, 1, 0, 0, FOLLOW_DELIVER}, {ROW, 2, 0, 0, FOLLOW_DELIVER},
         {PAGE, 2, true, 0, true}, {PROGRESS, 0, 2, 1, FOLLOW_IGNORE},
         {EVENT, 2, 1, 1, FOLLOW_IGNORE}, {EVENT, 3, 2, 1, FOLLOW_DELIVER},
         {EVENT, 3, 2, 1, FOLLOW_IGNORE}, {EVENT, 4, 3, 1, FOLLOW_DELIVER});
    CHECK(follow_is_joined(&follow));
    CHECK(follow.gaps == 0);
}

TEST(a_gap_is_healed_from_the_list_in_order)
{
    struct follow follow;
    follow_begin(&follow, 1, 5, 0);
    PLAY(&follow, {PAGE, 5, true, 0, true}, {PROGRESS, 0, 5, 1, FOLLOW_IGNORE},
         {EVENT, 6, 5, 1, FOLLOW_DELIVER}, {EVENT, 9, 8, 1, FOLLOW_GAP},
         {ROW, 7, 0, 0, FOLLOW_DELIVER}, {PAGE, 7, true, 1, false}, {ROW, 8, 0, 0, FOLLOW_DELIVER},
         {ROW, 9, 0, 0, FOLLOW_DELIVER}, {PAGE, 9, true, 1, true}, {EVENT, 9, 8, 1, FOLLOW_IGNORE},
         {EVENT, 10, 9, 1, FOLLOW_DELIVER});
    CHECK(follow.gaps == 1);
}

TEST(a_lost_last_change_is_told_by_progress)
{
    struct follow follow;
    follow_begin(&follow, 1, 5, 0);
    PLAY(&follow, {PAGE, 5, true, 0, true}, {PROGRESS, 0, 5, 1, FOLLOW_IGNORE},
         {PROGRESS, 0, 6, 2, FOLLOW_GAP}, {ROW, 6, 0, 0, FOLLOW_DELIVER}, {PAGE, 6, true, 2, true});
    CHECK(follow.gaps == 1);
}

TEST(what_came_before_joining_is_bridged_and_is_no_gap)
{
    struct follow follow;
    follow_begin(&follow, 1, 5, 0);
    PLAY(&follow, {PAGE, 5, true, 0, true}, {PROGRESS, 0, 8, 1, FOLLOW_GAP},
         {ROW, 8, 0, 0, FOLLOW_DELIVER}, {PAGE, 8, true, 1, true});
    CHECK(follow.gaps == 0);
}

TEST(a_tag_may_skip_ids)
{
    struct follow follow;
    follow_begin(&follow, 1, 0, 0);
    PLAY(&follow, {ROW, 4, 0, 0, FOLLOW_DELIVER}, {PAGE, 10, true, 0, true},
         {PROGRESS, 0, 4, 1, FOLLOW_IGNORE}, {EVENT, 20, 4, 1, FOLLOW_DELIVER},
         {EVENT, 30, 25, 1, FOLLOW_GAP});
}

TEST(with_several_topics_the_list_delivers)
{
    struct follow follow;
    follow_begin(&follow, 2, 0, 0);
    PLAY(&follow, {PAGE, 0, true, 0, true}, {PROGRESS, 0, 0, 1, FOLLOW_IGNORE},
         {PROGRESS, 1, 0, 1, FOLLOW_IGNORE}, {EVENT, 2, 0, 1, FOLLOW_GAP},
         {ROW, 1, 0, 0, FOLLOW_DELIVER}, {ROW, 2, 0, 0, FOLLOW_DELIVER}, {PAGE, 2, true, 1, true},
         {EVENT, 1, 0, 1, FOLLOW_IGNORE});
    CHECK(follow.gaps == 0);
}

TEST(another_node_repeats_and_lags)
{
    struct follow follow;
    follow_begin(&follow, 1, 0, 0);
    PLAY(&follow, {ROW, 1, 0, 0, FOLLOW_DELIVER}, {ROW, 2, 0, 0, FOLLOW_DELIVER},
         {PAGE, 2, true, 0, true}, {PROGRESS, 0, 2, 0, FOLLOW_IGNORE}, {MOVED, 0, 0, 10, 0},
         {ROW, 2, 0, 0, FOLLOW_IGNORE}, {PAGE, 1, true, 10, true},
         {PROGRESS, 0, 1, 10, FOLLOW_IGNORE}, {EVENT, 2, 1, 10, FOLLOW_IGNORE},
         {EVENT, 3, 2, 10, FOLLOW_DELIVER});
}

TEST(a_node_without_progress_is_left)
{
    struct follow follow;
    follow_begin(&follow, 1, 0, 0);
    PLAY(&follow, {SILENT, 0, 0, 99999, false}, /* while healing, the list watches the node */
         {PAGE, 0, true, 1000, true}, {PROGRESS, 0, 0, 1000, FOLLOW_IGNORE},
         {SILENT, 0, 0, 2999, false}, {SILENT, 0, 0, 3000, true}, {HEARD, 10, 0, 3000, 0},
         {SILENT, 0, 0, 4999, false}, {HEARD, FOLLOW_CONTACT_MS + 1, 0, 4999, 0},
         {SILENT, 0, 0, 4999, true});
}

TEST(a_topic_that_is_never_joined_is_noticed)
{
    struct follow follow;
    follow_begin(&follow, 1, 0, 0);
    PLAY(&follow, {PAGE, 0, true, 1000, true}, {HEARD, 0, 0, 2500, 0}, {SILENT, 0, 0, 2900, false},
         {HEARD, 0, 0, 3000, 0}, {SILENT, 0, 0, 3000, true});
}

TEST(behind_a_cut_the_progress_of_all_topics_leads_on)
{
    struct follow follow;
    follow_begin(&follow, 2, 5, 0);
    follow_on_truncated(&follow);
    follow_moved(&follow, 1);
    CHECK(follow_on_progress(&follow, 0, 90, 5, 1) == FOLLOW_IGNORE);
    CHECK(follow_on_event(&follow, 0, 92, 5, 1) == FOLLOW_IGNORE && follow.position == 5);
    CHECK(follow_on_progress(&follow, 1, 95, 0, 1) == FOLLOW_GAP);
    CHECK(follow.state == FOLLOW_CATCHING_UP && follow.position == 90);
}

TEST(a_change_behind_a_cut_is_missed)
{
    struct follow follow;
    for (int by_event = 0; by_event < 2; by_event++) {
        follow_begin(&follow, 1, 5, 0);
        follow_on_truncated(&follow);
        follow_moved(&follow, 1);
        CHECK(!follow_is_silent(&follow, FOLLOW_SILENCE_MS));
        CHECK(follow_is_silent(&follow, 1 + FOLLOW_SILENCE_MS));
        CHECK((by_event ? follow_on_event(&follow, 0, 92, 6, 1)
                        : follow_on_progress(&follow, 0, 92, 6, 1)) == FOLLOW_MISSED);
    }
}

TEST(a_quiet_topic_is_read_now_and_then)
{
    struct follow follow;
    follow_begin(&follow, 1, 5, 0);
    PLAY(&follow, {PAGE, 5, true, 0, true}, {HEARD, 0, 9, FOLLOW_QUIET_MS - 1, 0});
    CHECK(follow.state == FOLLOW_LIVE);
    PLAY(&follow, {HEARD, 0, 5, FOLLOW_QUIET_MS, 0}); /* there is nothing to read */
    CHECK(follow.state == FOLLOW_LIVE);
    PLAY(&follow, {HEARD, 0, 9, FOLLOW_QUIET_MS, 0});
    CHECK(follow.state == FOLLOW_CATCHING_UP && follow.gaps == 0);
    PLAY(&follow, {PAGE, 9, true, FOLLOW_QUIET_MS, true}, {HEARD, 0, 10, FOLLOW_QUIET_MS + 1, 0});
    CHECK(follow.state == FOLLOW_LIVE && follow.position == 9);
}

TEST_MAIN()
