/* distance_test.c - timeouts allow for round trips, and for messages that are still arriving. */
#include "consensus/raft/forwards.h"

#include "protocol/log/inheritance.h"
#include "protocol/wire.h"
#include "tests/kit/raft_kit.h"

enum { FAR_MS = 600 };

static void tick_with(struct kit *kit, uint64_t ms, struct raft_link to_2, struct raft_link to_3)
{
    struct raft_link links[RAFT_PEERS_MAX] = {[SLOT_2] = to_2, [SLOT_3] = to_3};
    kit->now += ms;
    kit_step(kit, (struct raft_input){.kind = INPUT_TICK, .links = links});
}

static void hear_leader(struct kit *kit)
{
    struct message append = kit_append(kit, SLOT_2, 1, SPAN(NULL, 0));
    kit_peer(kit, SLOT_2, &append);
    kit_flush(kit);
}

static const struct raft_link near = {.is_up = true};
static const struct raft_link far = {.is_up = true, .round_trip_ms = FAR_MS};
static const struct raft_link receiving = {.is_up = true, .is_receiving = true};

TEST(a_follower_waits_longer_for_a_distant_leader_only)
{
    struct kit kit;
    kit_open(&kit);
    tick_with(&kit, 1, near, far);
    hear_leader(&kit);
    CHECK(kit.raft->election_due_ms <= kit.now + kit.raft->election_max_ms);
    tick_with(&kit, 1, far, near);
    hear_leader(&kit);
    CHECK(kit.raft->election_due_ms >= kit.now + kit.raft->election_min_ms + 3 * FAR_MS);
    kit_close(&kit);
}

TEST(a_long_message_of_the_leader_counts_as_its_heartbeat_and_is_answered)
{
    struct kit kit;
    kit_open(&kit);
    hear_leader(&kit);
    for (int i = 0; i < 10; i++) {
        tick_with(&kit, 400, receiving, near);
        kit_flush(&kit);
        CHECK(kit.raft->leader == SLOT_2 && kit_out(&kit, MESSAGE_APPENDED, 0) != NULL);
    }
    tick_with(&kit, kit.raft->election_max_ms, near, receiving);
    CHECK(kit.raft->role == ROLE_PRECANDIDATE);
    kit_close(&kit);
}

TEST(a_long_message_does_not_count_after_the_link_to_the_leader_broke)
{
    struct kit kit;
    kit_open(&kit);
    hear_leader(&kit);
    kit_step(&kit, (struct raft_input){.kind = INPUT_LINK_DOWN, .slot = SLOT_2});
    tick_with(&kit, RAFT_HINT_MAX_MS, receiving, near);
    CHECK(kit.raft->role == ROLE_PRECANDIDATE);
    kit_close(&kit);
}

TEST(a_leader_waits_longer_for_a_distant_quorum)
{
    struct kit kit;
    kit_lead_together(&kit);
    tick_with(&kit, kit.raft->election_max_ms + FAR_MS, far, far);
    CHECK(kit.raft->role == ROLE_LEADER);
    tick_with(&kit, 2 * FAR_MS, far, far);
    CHECK(kit.raft->role == ROLE_FOLLOWER);
    kit_close(&kit);
}

TEST(a_long_message_of_a_follower_counts_for_the_quorum)
{
    struct kit kit;
    kit_lead_together(&kit);
    for (int i = 0; i < 10; i++)
        tick_with(&kit, 400, receiving, near);
    CHECK(kit.raft->role == ROLE_LEADER);
    kit_close(&kit);
}

TEST(elections_allow_for_the_nearest_majority_that_is_connected)
{
    struct kit kit;
    kit_open(&kit);
    tick_with(&kit, 1, near, far);
    CHECK(kit.raft->majority_round_trip_ms == 0);
    kit_step(&kit, (struct raft_input){.kind = INPUT_LINK_DOWN, .slot = SLOT_2});
    CHECK(kit.raft->majority_round_trip_ms == FAR_MS);
    kit_close(&kit);
}

/* Proposes the same large write each time. */
static void propose_copy(struct kit *kit)
{
    static const uint8_t body[4096];
    SCOPED(bytes) record = {0};
    entry_encode(&(struct entry){.kind = ENTRY_DATA, .txid = {7}, .body = SPAN(body, sizeof body)},
                 &record);
    struct message message = {.type = MESSAGE_PROPOSE, .propose.records = bytes_span(&record)};
    kit_tell(kit, INPUT_PROPOSE, &message);
    kit_flush(kit);
}

static bool is_forwarded(struct kit *kit)
{
    hear_leader(kit);
    propose_copy(kit);
    return kit_out(kit, MESSAGE_FORWARD, 0) != NULL;
}

TEST(a_write_crosses_a_slow_link_again_only_if_it_may_have_been_lost)
{
    struct kit kit;
    kit_open(&kit);
    tick_with(&kit, 1, far, far);
    CHECK(is_forwarded(&kit));
    CHECK(!is_forwarded(&kit));
    struct message refusal = kit_from(&kit, SLOT_2, 1, MESSAGE_FORWARD_REFUSED);
    refusal.forward_refused.error = SPAN_TEXT("E_BUSY");
    kit_peer(&kit, SLOT_2, &refusal);
    CHECK(is_forwarded(&kit));
    kit_step(&kit, (struct raft_input){.kind = INPUT_LINK_DOWN, .slot = SLOT_2});
    tick_with(&kit, 1, far, far);
    CHECK(is_forwarded(&kit));
    CHECK(!is_forwarded(&kit));
    kit.now += 60000;
    CHECK(is_forwarded(&kit));
    kit_close(&kit);
}

TEST(a_write_that_was_aborted_is_forwarded_again_for_its_outcome)
{
    struct kit kit;
    SCOPED(bytes) record = {0};
    kit_open(&kit);
    tick_with(&kit, 1, far, far);
    CHECK(is_forwarded(&kit));
    entry_encode(&(struct entry){.kind = ENTRY_ABORT, .txid = {7}, .index = kit.raft->applied},
                 &record);
    forwards_on_append(kit.raft, bytes_span(&record));
    CHECK(is_forwarded(&kit));
    kit_close(&kit);
}

/* The api learns that an entry was stale before consensus learns that it was applied. */
TEST(a_write_is_forwarded_again_as_soon_as_its_entry_is_committed)
{
    struct kit kit;
    SCOPED(bytes) record = {0};
    kit_open(&kit);
    tick_with(&kit, 1, far, far);
    CHECK(is_forwarded(&kit));
    struct message append = kit_append(&kit, SLOT_2, 1, SPAN(NULL, 0));
    append.append.commit_index = 1;
    kit_peer(&kit, SLOT_2, &append);
    CHECK(kit.raft->commit > kit.raft->applied);
    entry_encode(&(struct entry){.kind = ENTRY_DATA, .txid = {7}, .index = kit.raft->commit},
                 &record);
    forwards_on_append(kit.raft, bytes_span(&record));
    CHECK(is_forwarded(&kit));
    kit_close(&kit);
}

TEST(over_a_fast_link_every_copy_of_a_write_is_forwarded)
{
    struct kit kit;
    kit_open(&kit);
    tick_with(&kit, 1, near, near);
    CHECK(is_forwarded(&kit));
    CHECK(is_forwarded(&kit));
    kit_close(&kit);
}

TEST(a_leader_does_not_append_a_write_again_that_a_distant_majority_is_receiving)
{
    struct kit kit;
    kit_lead_together(&kit);
    tick_with(&kit, 1, far, far);
    uint64_t before = kit.raft->log.last;
    propose_copy(&kit);
    propose_copy(&kit);
    CHECK(kit.raft->log.last == before + 1);
    kit_store_together(&kit);
    propose_copy(&kit); /* apply answers this one with the outcome of the first */
    CHECK(kit.raft->log.last == before + 2);
    kit_close(&kit);
}

TEST(a_leader_does_not_append_a_committed_write_again_that_its_sender_is_still_receiving)
{
    struct kit kit;
    kit_lead_together(&kit);
    tick_with(&kit, 1, far, far);
    propose_copy(&kit);
    kit_store_together(&kit);
    uint64_t index = kit.raft->log.last;
    struct span record = raft_log_record(&kit.raft->log, index);
    struct peer *sender = &kit.raft->peers.at[SLOT_3];
    CHECK(kit.raft->commit == index);
    sender->match = index - 1;
    sender->probing = false;
    CHECK(forwards_is_replicating(kit.raft, SLOT_3, record));
    sender->probing = true; /* acknowledgements may have been lost */
    CHECK(!forwards_is_replicating(kit.raft, SLOT_3, record));
    sender->probing = false;
    sender->match = index;
    CHECK(!forwards_is_replicating(kit.raft, SLOT_3, record));
    kit_close(&kit);
}

static void encode_put(uint8_t filler, bool is_marked, struct bytes *record)
{
    uint8_t data[4096];
    SCOPED(bytes) body = {0};
    memset(data, filler, sizeof data);
    wire_pack_map(&body, is_marked ? 2 : 1);
    wire_pack_text(&body, SPAN_TEXT("changes"));
    wire_pack_array(&body, 1);
    wire_pack_map(&body, 1);
    wire_pack_text(&body, SPAN_TEXT("data"));
    wire_pack_bin(&body, SPAN(data, sizeof data));
    if (is_marked) {
        wire_pack_text(&body, SPAN_TEXT("inherit"));
        inheritance_encode(&(struct inheritance){.ticket = 1}, 1, &body);
    }
    entry_encode(&(struct entry){.kind = ENTRY_DATA, .txid = {7}, .body = bytes_span(&body)},
                 record);
}

/* A follower can find an entry stale, and forward the write again, before it acknowledges it. */
TEST(a_leader_appends_a_write_again_whose_committed_entry_may_be_stale)
{
    for (int is_marked = 0; is_marked < 2; is_marked++) {
        struct kit kit;
        SCOPED(bytes) first = {0};
        SCOPED(bytes) second = {0};
        encode_put('a', is_marked, &first);
        encode_put(is_marked ? 'a' : 'b', is_marked, &second);
        kit_lead_together(&kit);
        tick_with(&kit, 1, far, far);
        kit_tell(&kit, INPUT_PROPOSE,
                 &(struct message){.type = MESSAGE_PROPOSE, .propose.records = bytes_span(&first)});
        kit_flush(&kit);
        CHECK(forwards_is_replicating(kit.raft, SLOT_3, bytes_span(&second)));
        kit_store_together(&kit);
        kit.raft->peers.at[SLOT_3].match = kit.raft->commit - 1;
        kit.raft->peers.at[SLOT_3].probing = false;
        CHECK(!forwards_is_replicating(kit.raft, SLOT_3, bytes_span(&second)));
        kit_close(&kit);
    }
}

TEST_MAIN()
