/* leader_watchers_test.c - what the api learns from consensus, and when. This file stands in for
 * the link. */
#include "consensus/leader_watchers.h"

#include "tests/kit/test.h"

static struct message_leader_is last;
static uint32_t notified; /* one bit for each neighbour */

void link_notify(struct link *link, uint32_t neighbour, const struct message *message)
{
    last = message->leader_is;
    notified |= 1u << neighbour;
}

static const struct raft_status follower = {.role = ROLE_FOLLOWER,
                                            .role_name = "follower",
                                            .waits_for = "",
                                            .epoch = 1,
                                            .term = 2,
                                            .leader = 3,
                                            .history = 4,
                                            .commit_index = 5,
                                            .leader_commit = 6,
                                            .stored_index = 7,
                                            .last_index = 8,
                                            .log_now = 9,
                                            .clock_now = 10,
                                            .contact_ms = 11};

static struct leader_watchers two_watchers(void)
{
    struct leader_watchers watchers = {.sent = follower};
    leader_watchers_add(&watchers, NULL, 0, &follower);
    leader_watchers_add(&watchers, NULL, 2, &follower);
    notified = 0;
    return watchers;
}

TEST(a_new_watcher_gets_the_status)
{
    (void)two_watchers();
    CHECK(last.epoch == 1 && last.term == 2 && last.leader == 3 && last.history == 4);
    CHECK(last.commit_index == 5 && last.leader_commit == 6 && last.last_index == 7);
    CHECK(last.log_now == 9 && last.clock_now == 10 && last.contact_ms == 11);
}

TEST(what_reads_and_writes_depend_on_is_sent_at_once_and_only_once)
{
    struct raft_status changed[10];
    for (size_t i = 0; i < COUNT_OF(changed); i++)
        changed[i] = follower;
    changed[0].epoch++;
    changed[1].term++;
    changed[2].leader = 0;
    changed[3].history++;
    changed[4].clock_now = 0;
    changed[5].leader_commit = follower.last_index + 1;
    changed[6].drained = true;
    changed[7].has_cluster = true;
    changed[8].waits_for[0] = 's';
    changed[9].disk = 1;
    for (size_t i = 0; i < COUNT_OF(changed); i++) {
        struct leader_watchers watchers = two_watchers();
        CHECK(leader_watchers_update(&watchers, NULL, &changed[i]) && notified == 5);
        CHECK(!leader_watchers_update(&watchers, NULL, &changed[i]));
        CHECK(leader_watchers_update(&watchers, NULL, &follower));
    }
}

TEST(commits_are_sent_at_the_next_tick_and_signs_of_life_at_every_second_one)
{
    struct leader_watchers watchers = two_watchers();
    struct raft_status status = follower;
    for (uint32_t tick = 1; tick <= 6; tick++, notified = 0) {
        status.commit_index += tick == 5;
        status.leader_commit += tick == 6 ? 2 : 0;
        CHECK(!leader_watchers_update(&watchers, NULL, &status));
        leader_watchers_tick(&watchers, NULL, &status);
        CHECK_NUMBER(notified, tick == 1 || tick == 3 ? 0 : 5);
    }
}

TEST_MAIN()
