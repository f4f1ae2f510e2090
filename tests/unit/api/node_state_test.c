/* The replies to writes are built while the effects of a feed are handled, and use the state of
 * the node. This file stands in for the rest of the api and records the state at that moment. */
#include "api/node_state.h"

#include "api/admin/admin.h"
#include "api/read/read.h"
#include "api/write/write.h"
#include "tests/kit/test.h"

static struct api tested;
static struct node_state seen;
static struct clients one_client = {.at = {{.name = "a", .key = {1}}}, .count = 1};
static bool was_suspended;

void writes_on_effect(struct api *api, const struct effect *effect)
{
    seen = api->state;
    was_suspended = api->tenant_stream.is_suspended;
}

/* clang-format off */
void admin_on_consensus_lost(struct api *api) {}
void admin_set_drained(struct api *api, bool drained) {}
enum err checkpoints_on_feed(struct api *api, struct span saved) { return ERR_NONE; }
void feed_pause(struct feed *feed) {}
void feed_publish(struct feed *feed, const struct effect *effect) {}
void read_barrier_retry(struct api *api) {}
void reads_check_keys(struct api *api) {}
void tenant_stream_check(void *owner) {}
void reads_on_effect(struct api *api, const struct effect *effect) {}
void seats_on_feed(struct api *api, struct span in_use, struct span news, bool has_gap) {}
uint64_t status_contact_ms(const struct api *api) { return 0; }
void status_on_consensus_lost(struct api *api) {}
void subscriptions_request_tag_heads(struct api *api) {}
void subscriptions_resume(struct api *api) {}
void subscriptions_set_history(struct api *api) {}
void writes_flush(struct api *api) {}
void writes_give_up_all(struct api *api, const char *detail) {}
void writes_propose_again(struct api *api) {}
void writes_request_outcomes(struct api *api) {}
/* clang-format on */

/* Handles a feed with the put of change 5 at log index 8, which is not the last entry applied. */
static void feed_one_put(struct message_feed tables)
{
    static const uint8_t hash[HASH_SIZE] = {1}, cluster[CLUSTER_ID_SIZE] = {2};
    uint8_t settings[SETTINGS_COUNT * 8];
    SCOPED(bytes) links = {0}, effects = {0};
    struct effect put = {.change_count = 1, .index = 8, .first_id = 5, .last_id = 5, .ts = 80};
    effect_link_append(&links, hash, NULL, 0, (struct span){0});
    put.links = bytes_span(&links);
    effect_encode(&put, &effects);
    settings_save(&settings_default, settings);
    tested.state = (struct node_state){.applied_index = 7, .history = 1, .first_id = 1};
    tested.state.clients = one_client;
    const struct message message = {.type = MESSAGE_FEED,
                                    .feed = {.applied_index = 9,
                                             .ts = 90,
                                             .outcome_floor = 30,
                                             .first_id = 3,
                                             .cluster = SPAN(cluster, sizeof cluster),
                                             .history = 2,
                                             .parent = 1,
                                             .fork_id = 4,
                                             .effects = bytes_span(&effects),
                                             .lists_changed = tables.lists_changed,
                                             .clients = tables.clients,
                                             .revocations_changed = tables.revocations_changed,
                                             .settings = SPAN(settings, sizeof settings)}};
    CHECK(node_state_on_feed(&tested, 0, &message) == ERR_NONE);
}

/* With a lower index, a busy storage looks for the hash before it has the change. */
TEST(the_hash_for_an_abort_is_read_at_the_index_of_the_feed)
{
    feed_one_put((struct message_feed){0});
    CHECK(seen.last_id == 5 && seen.applied_index == 9);
}

TEST(a_reply_has_the_history_and_the_time_of_the_feed)
{
    feed_one_put((struct message_feed){0});
    CHECK(seen.founded && seen.history == 2 && seen.fork_id == 4);
    CHECK(seen.ts == 90 && seen.outcome_floor == 30 && seen.first_id == 3);
    CHECK(tested.state.ts == 90 && tested.state.hash[0] == 1);
}

static bool is_suspended_by(struct message_feed tables)
{
    feed_one_put(tables);
    return was_suspended;
}

TEST(events_for_tenants_are_suspended_only_if_permissions_may_have_changed)
{
    static struct clients other = {.at = {{.name = "a", .key = {2}}}, .count = 1};
    struct message_feed lists = {.lists_changed = true};
    CHECK(!is_suspended_by((struct message_feed){0}));
    CHECK(is_suspended_by((struct message_feed){.revocations_changed = true}));
    CHECK(is_suspended_by(lists)); /* the client is removed */
    lists.clients = table_save(&clients_table, &other);
    CHECK(is_suspended_by(lists));
    lists.clients = table_save(&clients_table, &one_client);
    CHECK(!is_suspended_by(lists));
}

static bool is_stale_after(uint64_t leader, uint64_t leader_commit, uint64_t applied_index)
{
    const struct message message = {.type = MESSAGE_LEADER_IS,
                                    .leader_is = {.role = SPAN_TEXT("replica"),
                                                  .leader = leader,
                                                  .leader_commit = leader_commit}};
    tested.state.applied_index = applied_index;
    CHECK(node_state_on_leader(&tested, 0, &message) == ERR_NONE);
    return tested.state.is_stale;
}

TEST(a_replica_whose_leader_returns_is_stale_until_it_has_caught_up)
{
    tested.state = (struct node_state){0};
    tested.watching = true;
    tested.base.loop.now_ms = 1;
    CHECK(!is_stale_after(1, 10, 10) && !is_stale_after(1, 11, 10));
    CHECK(is_stale_after(0, 11, 11));
    CHECK(is_stale_after(1, 500, 11) && is_stale_after(1, 501, 499));
    CHECK(!is_stale_after(1, 502, 500));
}

static bool is_left_behind_at(uint64_t now_ms, struct message_leader_is is, uint64_t applied_index)
{
    is.role = SPAN_TEXT("follower");
    tested.base.loop.now_ms = now_ms;
    tested.state.applied_index = applied_index;
    const struct message message = {.type = MESSAGE_LEADER_IS, .leader_is = is};
    CHECK(node_state_on_leader(&tested, 0, &message) == ERR_NONE);
    return tested.state.is_left_behind;
}

TEST(an_old_heartbeat_does_not_end_the_mark_of_a_voter_that_was_cut_off)
{
    const struct message_leader_is old = {.term = 3, .leader = 1, .leader_commit = 10},
                                   recent = {.term = 3, .leader = 1, .leader_commit = 20},
                                   none = {.term = 3, .leader_commit = 10};
    memset(&tested, 0, sizeof tested);
    CHECK(!is_left_behind_at(1, old, 10) && is_left_behind_at(3000, none, 10));
    CHECK(is_left_behind_at(4000, old, 10) && is_left_behind_at(4100, recent, 10));
    CHECK(is_left_behind_at(5500, recent, 19) && !is_left_behind_at(5600, recent, 20));
    memset(&tested, 0, sizeof tested);
}

TEST(a_replica_that_was_removed_is_stale)
{
    const struct message message = {.type = MESSAGE_LEADER_IS,
                                    .leader_is = {.role = SPAN_TEXT("removed"), .leader = 1}};
    tested.state = (struct node_state){0};
    tested.watching = true;
    CHECK(!is_stale_after(1, 10, 10));
    CHECK(node_state_on_leader(&tested, 0, &message) == ERR_NONE && tested.state.is_stale);
}

/* Reports the three indexes after another 10 ms. */
static bool is_behind_with_log(uint64_t commit, uint64_t received, uint64_t applied)
{
    tested.base.loop.now_ms += 10;
    tested.state.leader_commit = commit;
    tested.state.last_index = received;
    tested.state.applied_index = applied;
    node_state_update(&tested);
    return tested.state.behind_ms > REQUEST_BEHIND_MS;
}

static bool is_behind_with(uint64_t commit, uint64_t applied)
{
    return is_behind_with_log(commit, commit, applied);
}

/* For 20 s, commits one entry every 10 ms and applies each of them `lag_ms` later. Returns for how
 * long the node was behind. */
static uint64_t time_behind_with_lag(uint64_t lag_ms)
{
    uint64_t behind_ms = 0;
    CHECK(!is_behind_with(0, 0));
    for (uint64_t commit = 1; commit <= 2000; commit++)
        if (is_behind_with(commit, commit > lag_ms / 10 ? commit - lag_ms / 10 : 0))
            behind_ms += 10;
    return behind_ms;
}

TEST(a_node_that_always_has_recent_entries_to_apply_is_not_behind)
{
    CHECK(time_behind_with_lag(10) == 0);
    CHECK(time_behind_with_lag(1800) == 0);
}

TEST(a_node_with_a_long_lag_stays_behind_while_it_applies_entries)
{
    CHECK(time_behind_with_lag(2100) == 17990);
    CHECK(time_behind_with_lag(9000) == 17990);
}

TEST(a_node_is_behind_until_it_has_applied_the_old_entries)
{
    CHECK(!is_behind_with(0, 0));
    for (uint64_t passed_ms = 0; passed_ms < 9000; passed_ms += 10)
        CHECK(is_behind_with(500, 7) == (passed_ms > REQUEST_BEHIND_MS));
    CHECK(is_behind_with(510, 499));
    CHECK(!is_behind_with(520, 500));
}

/* On a slow link, the commit index is already old when it arrives. */
TEST(a_node_that_keeps_missing_committed_entries_is_behind)
{
    uint64_t commit = 0;
    CHECK(!is_behind_with(0, 0));
    for (uint64_t passed_ms = 0; passed_ms < 9000; passed_ms += 10) {
        commit += 10;
        CHECK(is_behind_with_log(commit, commit - 5, commit - 5) ==
              (passed_ms > REQUEST_BEHIND_MS));
    }
    CHECK(!is_behind_with_log(commit, commit, commit - 5));
}

TEST_MAIN()
