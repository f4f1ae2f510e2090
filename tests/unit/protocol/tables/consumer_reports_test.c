/* Reports of consumers from feature level 5 on: positions, prefixes, failures and limits. */
#include "protocol/tables/consumer_reports.h"

#include "protocol/tables/consumer_forks.h"
#include "protocol/tables/consumer_listing.h"
#include "protocol/tables/consumer_rejections.h"
#include "protocol/tables/settings.h"
#include "tests/kit/test.h"

#include <stdio.h>

#define NONE CONSUMER_UNCHANGED

static struct consumer_set set, copy; /* the copy only receives the updates */
static struct table_context at_log;
static uint32_t alike_max;
static uint8_t writer[16];
static struct revocations revocations;

static int set_up(void **state)
{
    at_log = (struct table_context){.ts = 100, .first_id = 10, .last_id = 1000, .history = 0xabc};
    alike_max = CONSUMER_SET_MAX;
    revocations.count = 0;
    writer[0] = 1;
    return 0;
}

static int tear_down(void **state)
{
    consumer_set_close(&set);
    consumer_set_close(&copy);
    return 0;
}

static enum err apply(const struct consumer_report *report)
{
    SCOPED(bytes) body = {0};
    SCOPED(bytes) updates = {0};
    struct consumer_update update;
    consumer_reports_encode(report, &body);
    const struct consumer_origin origin = {alike_max, writer, &revocations, NULL};
    enum err err = consumer_reports_apply(&set, bytes_span(&body), &at_log, &origin, &updates);
    CHECK(at_log.feature_level >= SETTINGS_LEVEL_FLEETS ||
          ((updates.size > 0) == (err == ERR_NONE) && updates.size < 1500));
    for (struct span rest = bytes_span(&updates); consumer_set_next_update(&rest, &update);)
        CHECK(consumer_set_apply_update(&copy, &update) == ERR_NONE);
    CHECK(copy.count == set.count && copy.checksum == set.checksum);
    return err;
}

static struct consumer_report report_of(const char *name, const char *prefix, uint64_t position)
{
    return (struct consumer_report){
        .name = SPAN_TEXT(name),
        .history = SPAN_TEXT(at_log.history == 0xabc ? "0000000000000abc" : "0000000000000def"),
        .position = position,
        .hold_s = NONE,
        .prefix = prefix != NULL ? SPAN_TEXT(prefix) : (struct span){0}};
}

static enum err report(const char *name, const char *prefix, uint64_t position)
{
    const struct consumer_report body = report_of(name, prefix, position);
    return apply(&body);
}

static enum err report_failure(const char *prefix, const char *failure, uint64_t failed_at)
{
    struct consumer_report body = report_of("a", prefix, NONE);
    body.failure = SPAN_TEXT(failure);
    body.failed_at = failed_at;
    return apply(&body);
}

static const struct consumer_row *row(void)
{
    static struct consumer_row row;
    return consumer_set_find(&copy, SPAN_TEXT("a"), &row) ? &row : NULL;
}

TEST(a_position_goes_back_only_if_moved_or_for_another_prefix_or_history)
{
    CHECK(report("a", "x/", 50) == ERR_NONE && report("a", "x/", 40) == ERR_NONE);
    CHECK(report("a", "x/", NONE) == ERR_NONE && row()->position == 50);
    struct consumer_report moved = report_of("a", "x/", 30);
    moved.move = true;
    CHECK(apply(&moved) == ERR_NONE && row()->position == 30);
    CHECK(report("a", "", NONE) == ERR_NONE && row()->position == 0 && row()->has_prefix);
    CHECK(report("a", "", 30) == ERR_NONE);
    at_log.history = 0xdef;
    CHECK(apply(&moved) == ERR_HISTORY);
    CHECK(report("a", "", NONE) == ERR_NONE && row()->history == 0xabc);
    CHECK(report("a", "", 20) == ERR_NONE && row()->position == 20 && row()->history == 0xdef);
}

TEST(only_a_watcher_may_be_older_than_the_log)
{
    CHECK(report("a", NULL, 8) == ERR_TRUNCATED && report("a", NULL, 9) == ERR_NONE);
    CHECK(report("b", "", 8) == ERR_NONE && report("b", "", 1001) == ERR_AHEAD);
    CHECK(report("a", NULL, NONE) == ERR_BAD_REQUEST && set.count == 2);
}

TEST(a_failure_stays_until_the_next_report_of_the_watcher)
{
    CHECK(report("a", "x/", 50) == ERR_NONE && report_failure("x/", "no", 60) == ERR_NONE);
    CHECK(report("a", NULL, 0) == ERR_NONE); /* as `consumer set --for` does */
    CHECK(row()->position == 50 && row()->failed_at == 60 && span_is(row()->failure, "no"));
    CHECK(report("a", "x/", NONE) == ERR_NONE && row()->failure.size == 0 && row()->failed_at == 0);
    CHECK(report_failure("x/", "no", 1001) == ERR_AHEAD);
    CHECK(report_failure(NULL, "no", 60) == ERR_BAD_REQUEST);
    CHECK(report_failure("x/", "\xff", 60) == ERR_BAD_REQUEST);
}

TEST(strings_have_their_limits)
{
    char text[CONSUMER_PREFIX_MAX + 2] = {0};
    const char *end = text + sizeof text - 1;
    memset(text, 'x', sizeof text - 1);
    CHECK(report(end - 128, end - 1024, 20) == ERR_NONE);
    CHECK(report(end - 129, "", 20) == ERR_BAD_REQUEST && report("a b", "", 20) == ERR_BAD_REQUEST);
    CHECK(report("a", end - 1025, 20) == ERR_LIMIT);
    CHECK(report_failure("", end - 201, 20) == ERR_LIMIT);
    CHECK(report_failure("", end - 200, 20) == ERR_NONE);
}

TEST(the_limit_of_a_client_counts_its_name_and_those_below_it)
{
    CHECK(report("a-1", "", 0) == ERR_NONE && report("ab", "", 0) == ERR_NONE);
    at_log.owner = SPAN_TEXT("a");
    alike_max = 3;
    CHECK(report("a", "", 0) == ERR_NONE && report("a.1", "", 0) == ERR_NONE);
    CHECK(report("a.2.3", "", 0) == ERR_NONE && report("a.4", "", 0) == ERR_LIMIT);
    CHECK(report("a.1", "", 20) == ERR_NONE && report("ab", "", 20) == ERR_DENIED);
    const struct consumer_report removal = {.name = SPAN_TEXT("a.1")};
    CHECK(apply(&removal) == ERR_NONE && apply(&removal) == ERR_NOT_FOUND);
    struct consumer_report holding = report_of("a.4", "", 20);
    holding.hold_s = 60;
    CHECK(apply(&holding) == ERR_DENIED && report("a.4", "", 0) == ERR_NONE);
}

TEST(the_set_has_10000_rows_in_order)
{
    char name[16];
    for (uint32_t i = 0; i < CONSUMER_SET_SMALL_MAX; i++) {
        snprintf(name, sizeof name, "c%u", i * 37 % CONSUMER_SET_SMALL_MAX);
        CHECK(report(name, "", 20) == ERR_NONE);
    }
    for (uint32_t i = 1; i < CONSUMER_SET_SMALL_MAX; i++)
        CHECK(span_compare(consumer_set_at(&set, i - 1).name, consumer_set_at(&set, i).name) < 0);
    CHECK(report("more", "", 20) == ERR_LIMIT && report("c5", "", 21) == ERR_NONE);
}

TEST(a_hold_lasts_for_its_time_unless_its_changes_are_trimmed)
{
    struct consumer_report holding = report_of("a", "", 20);
    holding.hold_s = 1;
    CHECK(apply(&holding) == ERR_NONE && report("b", "", 15) == ERR_NONE);
    CHECK(consumer_set_first_needed(&set, 99 + TABLE_NS_PER_S, 10) == 21);
    CHECK(consumer_set_first_needed(&set, 100 + TABLE_NS_PER_S, 10) == 0);
    CHECK(consumer_set_first_needed(&set, 100, 22) == 0);
}

TEST_MAIN_FIXTURE(set_up, tear_down)

/* ---- feature level 7 ------------------------------------------------------------------------- */

static enum err report_as(const char *sender, const char *name, uint64_t expire_s, uint64_t until_s)
{
    struct consumer_report body = report_of(name, "x/", 50);
    at_log.feature_level = SETTINGS_LEVEL_FLEETS;
    body.sender = SPAN_TEXT(sender);
    body.expire_s = expire_s;
    body.until_s = until_s;
    return apply(&body);
}

static bool has(const char *name)
{
    return consumer_set_has(&copy, SPAN_TEXT(name));
}

TEST(the_fields_of_level_7_are_rejected_below_it)
{
    struct consumer_report body = report_of("a", "x/", 50);
    at_log.feature_level = SETTINGS_LEVEL_FLEETS - 1;
    body.expire_s = 60;
    CHECK(apply(&body) == ERR_BAD_REQUEST);
    CHECK(apply(&(struct consumer_report){.name = SPAN_TEXT("a@b")}) == ERR_BAD_REQUEST);
    alike_max = 0;
    CHECK(report("a", "x/", 50) == ERR_LIMIT && set.count == 0);
}

TEST(a_rejection_stays_until_the_name_reports_or_is_removed_or_falls_silent)
{
    alike_max = 1;
    CHECK(report_as("e", "e.1", 0, 0) == ERR_NONE && report_as("e", "e.2", 0, 0) == ERR_LIMIT);
    CHECK(report_as("h", "e.1", 0, 0) == ERR_DENIED && !has("e.1@h"));
    CHECK(report_as("h", "e.2", 0, 0) == ERR_DENIED && has("e.2@h") && has("e.2@e"));
    CHECK(report_as("e.2", "e.2", 0, 0) == ERR_NONE && set.count == 2);
    CHECK(report_as("e", "e.3@e", 0, 0) == ERR_BAD_REQUEST);
    CHECK(report_as("h", "e.3", 0, 0) == ERR_DENIED && report_as("h", "e.4", 0, 0) == ERR_DENIED);
    CHECK(apply(&(struct consumer_report){.name = SPAN_TEXT("e.3@h")}) == ERR_NONE &&
          !has("e.3@h"));
    at_log.ts += CONSUMER_REJECTION_S * TABLE_NS_PER_S;
    CHECK(has("e.4@h") && report_as("f", "f", 0, 0) == ERR_NONE && !has("e.4@h"));
}

TEST(the_rejections_of_a_client_are_bounded_and_still_match_its_names)
{
    char name[CONSUMER_LONG_NAME_MAX + 1];
    uint32_t matches = 0;
    alike_max = 0;
    for (int i = 0; i < CONSUMER_REJECTIONS_NAMED_MAX + 100; i++) {
        snprintf(name, sizeof name, "e.%03d%0121d", i, 0);
        CHECK(report_as("e", name, 0, 0) == ERR_LIMIT);
    }
    CHECK(set.count == CONSUMER_REJECTIONS_NAMED_MAX + 1);
    for (uint32_t slot = 0; slot < set.count; slot++) {
        const struct consumer_row row = consumer_set_at(&set, slot);
        matches += consumer_listing_matches_row(SPAN_TEXT("e.600*"), &row);
        CHECK(!consumer_listing_matches_row(SPAN_TEXT("east.*"), &row));
    }
    CHECK(matches == 1);
}

TEST(a_name_expires_unless_its_sender_is_locked_out_or_the_cluster_was_restored)
{
    CHECK(report_as("e", "e.gone", 60, 61) == ERR_NONE &&
          report_as("e", "e.stays", 0, 0) == ERR_NONE);
    CHECK(report_as("e", "e.ended", 60, 30) == ERR_NONE);
    revocations = (struct revocations){.at = {{.writer = {2}}}, .count = 1};
    writer[0] = 2;
    CHECK(report_as("e", "e.revoked", 60, 0) == ERR_NONE);
    writer[0] = 1;
    at_log.ts += 59 * TABLE_NS_PER_S;
    CHECK(report_as("e", "e.restored", 60, 0) == ERR_NONE && has("e.gone"));
    at_log.ts += 10 * TABLE_NS_PER_S;
    alike_max = 5;
    CHECK(report_as("e", "e.new", 0, 0) == ERR_NONE && !has("e.gone") && set.count == 5);
    at_log.ts += 100 * TABLE_NS_PER_S;
    at_log.history = 0xdef;
    CHECK(report_as("f", "f", 0, 0) == ERR_NONE && has("e.restored"));
}

/* ---- positions from before a fork ------------------------------------------------------------ */

static bool is_before_fork(const char *name)
{
    struct consumer_row stored;
    CHECK(consumer_set_find(&copy, SPAN_TEXT(name), &stored));
    return consumer_forks_is_before_fork(&at_log, &stored);
}

static void fork_with_followers(uint64_t feature_level)
{
    at_log.feature_level = feature_level;
    CHECK(report("a", NULL, 20) == ERR_NONE && report("b", NULL, 20) == ERR_NONE);
    CHECK(report("watcher", "p/", 20) == ERR_NONE && !is_before_fork("a"));
    at_log.parent = at_log.history;
    at_log.history = 0xdef;
}

static enum err report_proof(const char *name, uint64_t position)
{
    struct consumer_report body = report_of(name, NULL, position);
    body.proven = true;
    return apply(&body);
}

static enum err accept_position(const char *name)
{
    struct consumer_report body = report_of(name, NULL, NONE);
    body.accept = true;
    return apply(&body);
}

TEST(a_report_without_a_proof_marks_a_position_from_before_a_fork)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS);
    CHECK(is_before_fork("a") && is_before_fork("b") && !is_before_fork("watcher"));
    CHECK(report("a", NULL, 30) == ERR_NONE && report_proof("b", 20) == ERR_NONE);
    CHECK(report("new", NULL, 30) == ERR_NONE && report("b", NULL, 30) == ERR_NONE);
    CHECK(is_before_fork("a") && !is_before_fork("b") && !is_before_fork("new"));
    CHECK(report_proof("a", 40) == ERR_NONE && is_before_fork("a"));
    struct consumer_report move = report_of("a", NULL, 15);
    move.move = true;
    CHECK(apply(&move) == ERR_NONE && !is_before_fork("a"));
}

TEST(a_proof_covers_only_the_last_fork)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS);
    at_log.parent = 0x123;
    CHECK(report_proof("a", 30) == ERR_NONE && is_before_fork("a"));
}

TEST(a_report_that_stores_no_position_leaves_room_for_a_proof)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS);
    CHECK(report("a", NULL, 0) == ERR_NONE && is_before_fork("a"));
    CHECK(report_proof("a", 20) == ERR_NONE && !is_before_fork("a"));
}

TEST(an_acceptance_changes_no_position_and_no_time)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS);
    CHECK(report("a", NULL, 20) == ERR_NONE);
    at_log.first_id = 500;
    at_log.ts = 200;
    CHECK(accept_position("c") == ERR_NOT_FOUND &&
          report(CONSUMER_FORKS_ALL, NULL, 600) == ERR_BAD_REQUEST);
    at_log.owner = SPAN_TEXT("b");
    CHECK(accept_position(CONSUMER_FORKS_ALL) == ERR_DENIED && accept_position("a") == ERR_DENIED);
    CHECK(accept_position("b") == ERR_NONE && is_before_fork("a") && !is_before_fork("b"));
    at_log.owner = (struct span){0};
    at_log.history = 0x123;
    CHECK(accept_position(CONSUMER_FORKS_ALL) == ERR_HISTORY);
    at_log.history = 0xdef;
    CHECK(accept_position(CONSUMER_FORKS_ALL) == ERR_NONE && !is_before_fork("a"));
    CHECK(row()->position == 20 && row()->acked == 100);
    CHECK(consumer_set_at(&set, 2).history == 0xabc); /* the watcher still has to report */
}

TEST(nothing_is_marked_below_feature_level_14)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS - 1);
    CHECK(report_proof("a", 30) == ERR_BAD_REQUEST && accept_position("a") == ERR_BAD_REQUEST);
    CHECK(report("a", NULL, 30) == ERR_NONE && !is_before_fork("b"));
    at_log.feature_level++;
    CHECK(!is_before_fork("a") && is_before_fork("b"));
}

TEST(a_lost_position_is_accepted_only_by_its_name)
{
    struct consumer_report lost = {
        .name = SPAN_TEXT("a"), .position = NONE, .hold_s = NONE, .lost = true};
    at_log.feature_level = SETTINGS_LEVEL_FORK_MARKS;
    CHECK(apply(&lost) == ERR_NOT_FOUND && report("a", NULL, 20) == ERR_NONE);
    lost.position = 20;
    CHECK(apply(&lost) == ERR_BAD_REQUEST);
    lost.position = NONE;
    CHECK(apply(&lost) == ERR_NONE && report("a", NULL, 30) == ERR_NONE);
    CHECK(accept_position(CONSUMER_FORKS_ALL) == ERR_NONE && is_before_fork("a") && row()->is_lost);
    CHECK(accept_position("a") == ERR_NONE && !is_before_fork("a") && !row()->is_lost);
}

static const struct span tag_a = {(const uint8_t *)"\0\0\0\0\0\0\0\0a", 10};

static enum err report_filter(const char *name, uint64_t position)
{
    struct consumer_report body = report_of(name, NULL, position);
    body.follows = tag_a;
    return apply(&body);
}

static enum err report_incomplete(uint64_t position, uint64_t hold_s)
{
    return apply(&(struct consumer_report){
        .name = SPAN_TEXT("a"), .position = position, .hold_s = hold_s, .incomplete = true});
}

static enum err set_by_operator(uint64_t position, uint64_t hold_s)
{
    struct consumer_report body = report_of("a", NULL, position == NONE ? 0 : position);
    body.hold_s = hold_s;
    body.move = position != NONE;
    return apply(&body);
}

static enum err suspect(const char *name)
{
    return apply(&(struct consumer_report){
        .name = SPAN_TEXT(name), .position = NONE, .hold_s = NONE, .suspect = true});
}

static bool can_resume(void)
{
    SCOPED(bytes) rows = {0};
    const struct span all = {0};
    uint32_t count = consumer_listing_encode_unpaged(&at_log, &set, all, SPAN_TEXT("a"), &rows);
    CHECK(count == consumer_listing_encode_unpaged(&at_log, &set, all, all, &rows));
    return count > 0;
}

TEST(the_filter_belongs_to_the_stored_position)
{
    at_log.feature_level = SETTINGS_LEVEL_FOLLOWED;
    at_log.first_id = 1;
    CHECK(report_filter("a", 0) == ERR_NONE && span_equal(row()->follows, tag_a));
    CHECK(set_by_operator(NONE, 60) == ERR_NONE && set_by_operator(30, NONE) == ERR_NONE);
    CHECK(report("a", NULL, 20) == ERR_NONE && span_equal(row()->follows, tag_a));
    CHECK(report("a", NULL, 30) == ERR_NONE && row()->follows.size == 0);
    CHECK(report_filter("a", 20) == ERR_NONE && row()->follows.size == 0);
    CHECK(report_filter("a", 30) == ERR_NONE && report("a", "p/", NONE) == ERR_NONE);
    CHECK(row()->follows.size == 0);
}

TEST(an_incomplete_row_keeps_its_hold_and_nobody_resumes_there)
{
    at_log.feature_level = SETTINGS_LEVEL_FOLLOWED;
    CHECK(report_filter("a", 20) == ERR_NONE && set_by_operator(NONE, 60) == ERR_NONE);
    CHECK(can_resume() && report_incomplete(500, NONE) == ERR_NONE && !can_resume());
    CHECK(row()->hold_s == 60 && row()->follows.size == 0);
    CHECK(consumer_set_first_needed(&set, at_log.ts, at_log.first_id) == 501);
    CHECK(set_by_operator(NONE, 90) == ERR_NONE && !can_resume());
    CHECK(row()->position == 500 && row()->hold_s == 90);
    CHECK(report_filter("a", 5) == ERR_TRUNCATED && !can_resume());
    CHECK(report_filter("a", 400) == ERR_NONE && can_resume());
    CHECK(row()->position == 400 && row()->hold_s == 90 && span_equal(row()->follows, tag_a));
}

TEST(the_position_of_an_incomplete_row_is_within_the_log)
{
    at_log.feature_level = SETTINGS_LEVEL_FOLLOWED;
    CHECK(report_incomplete(5000, 60) == ERR_NONE && row()->position == at_log.last_id);
    CHECK(report_incomplete(0, NONE) == ERR_NONE && row()->position == at_log.first_id - 1);
    CHECK(report_incomplete(NONE, NONE) == ERR_BAD_REQUEST);
    at_log.owner = SPAN_TEXT("a");
    CHECK(report_incomplete(20, 600) == ERR_DENIED && row()->hold_s == 60);
}

TEST(a_new_copy_ends_the_mark_of_a_fork)
{
    fork_with_followers(SETTINGS_LEVEL_FOLLOWED);
    const struct consumer_report lost = {
        .name = SPAN_TEXT("a"), .position = NONE, .hold_s = NONE, .lost = true};
    CHECK(apply(&lost) == ERR_NONE && report_incomplete(20, NONE) == ERR_NONE);
    CHECK(apply(&lost) == ERR_NONE && suspect(CONSUMER_FORKS_ALL) == ERR_NONE);
    CHECK(!is_before_fork("a") && !row()->is_lost && row()->is_incomplete);
    CHECK(report("a", NULL, 20) == ERR_NONE && !is_before_fork("a"));
}

TEST(only_an_operator_suspects_the_positions_of_all_followers)
{
    at_log.feature_level = SETTINGS_LEVEL_FOLLOWED;
    CHECK(report("a", NULL, 20) == ERR_NONE && report("watcher", "p/", 20) == ERR_NONE);
    at_log.owner = SPAN_TEXT("a");
    CHECK(suspect(CONSUMER_FORKS_ALL) == ERR_DENIED && suspect("a") == ERR_BAD_REQUEST);
    at_log.owner = (struct span){0};
    CHECK(suspect(CONSUMER_FORKS_ALL) == ERR_NONE && is_before_fork("a") &&
          !is_before_fork("watcher"));
    CHECK(report_proof("a", 30) == ERR_NONE && is_before_fork("a"));
    CHECK(accept_position(CONSUMER_FORKS_ALL) == ERR_NONE && !is_before_fork("a"));
}

TEST(filters_and_incomplete_rows_need_feature_level_15)
{
    at_log.feature_level = SETTINGS_LEVEL_FOLLOWED - 1;
    CHECK(report_filter("a", 20) == ERR_BAD_REQUEST &&
          report_incomplete(20, NONE) == ERR_BAD_REQUEST);
    CHECK(suspect(CONSUMER_FORKS_ALL) == ERR_BAD_REQUEST && set.count == 0);
}

TEST(a_client_with_a_dot_in_its_name_accepts_its_position)
{
    fork_with_followers(SETTINGS_LEVEL_FORK_MARKS);
    CHECK(report("edge.web1", NULL, 20) == ERR_NONE);
    struct consumer_report body = report_of("edge.web1", NULL, NONE);
    body.accept = true;
    body.sender = body.name;
    CHECK(apply(&body) == ERR_NONE);
}
