/* cut_test.c - the leader asks whether a cut is due, says how far the others are, and logs it.
 */
#include "consensus/raft/cut.h"
#include "protocol/log/change.h"
#include "tests/kit/raft_kit.h"

/* Leads term 2 with log index 2, committed; both others have it. */
static void lead(struct kit *kit)
{
    struct message applied = {.type = MESSAGE_APPLIED, .applied = {.index = 2}};
    kit_lead_together(kit);
    kit_tell(kit, INPUT_APPLIED, &applied);
}

/* Lets `ms` pass; SLOT_2 answers all the time. Lends the last MAY_CUT, or NULL. */
static bool wait_for_ask(struct kit *kit, uint64_t ms, struct message_may_cut *ask)
{
    bool found = false;
    for (uint64_t passed = 0; passed < ms; passed += kit->raft->heartbeat_ms) {
        kit_tick(kit, kit->raft->heartbeat_ms);
        const struct message *message = kit_out(kit, MESSAGE_MAY_CUT, 0);
        if (message != NULL) {
            *ask = message->may_cut;
            found = true;
        }
        kit_flush(kit);
        kit_acknowledge(kit, SLOT_2, kit->raft->stored);
    }
    return found;
}

static bool decided(struct kit *kit)
{
    uint64_t before = kit->raft->log.last;
    struct message at = {.type = MESSAGE_CUT_AT, .cut_at = {SPAN("the body", 8)}};
    kit_tell(kit, INPUT_CUT, &at);
    if (kit->raft->log.last == before)
        return false;
    struct span record = raft_log_record(&kit->raft->log, before + 1);
    CHECK(entry_kind_of(record) == ENTRY_CUT && record.size == ENTRY_HEADER_SIZE + 8);
    return true;
}

TEST(the_others_are_measured_by_whether_they_answer)
{
    struct kit kit;
    struct message_may_cut ask;
    lead(&kit);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask));
    CHECK(ask.last_index == 2 && ask.live_index == 2 && ask.down_index == 2);
    kit_propose(&kit, 3, 10, ENTRY_DATA);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask)); /* SLOT_3 lags, but not long enough to be down */
    CHECK(ask.last_index == 5 && ask.live_index == 2 && ask.down_index == 5);
    CHECK(wait_for_ask(&kit, RAFT_LIVE_MS, &ask));
    CHECK(ask.live_index == 5 && ask.down_index == 2);
    CHECK(ask.ts > 0);
    kit_close(&kit);
}

/* A change of a minute ago would be an hour old, and gone, by the leader's own clock. */
TEST(age_is_judged_by_the_clocks_of_most)
{
    struct kit kit;
    struct message_may_cut ask;
    lead(&kit);
    kit.wall += 3540ull * 1000000000;
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask));
    CHECK(ask.ts <= kit.others && ask.ts > kit.others - 1000000000);
    kit_close(&kit);
}

/* Holds end, and changes written meanwhile are cut, although log time is ahead of all clocks. */
TEST(the_time_of_the_log_is_told_where_the_own_clock_can_be_believed)
{
    static const uint64_t hour = 3600ull * 1000000000;
    struct kit kit;
    struct message_may_cut ask;
    kit_open(&kit);
    kit.wall = kit.others = 400 * 24 * hour;
    kit_elect(&kit);
    kit_store_together(&kit);
    struct message applied = {.type = MESSAGE_APPLIED, .applied = {.index = 2}};
    kit_tell(&kit, INPUT_APPLIED, &applied);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask) && ask.log_ts == ask.ts);
    kit.wall -= 2 * hour;
    kit.others -= 2 * hour;
    kit_acknowledge(&kit, SLOT_2, 2);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask));
    CHECK(ask.ts == kit.wall && ask.log_ts > ask.ts + hour);
    kit.wall -= hour;
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask) && ask.log_ts == ask.ts && ask.ts > kit.wall);
    kit_close(&kit);
}

/* I17: where it ends it will go on by the log; until that is known, from where it is. */
TEST(who_gets_a_snapshot_keeps_the_log_behind_its_end)
{
    struct kit kit;
    struct message_may_cut ask;
    lead(&kit);
    kit_propose(&kit, 3, 10, ENTRY_DATA);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    struct catchup *catchup = &kit.raft->peers.at[SLOT_3].catchup;
    *catchup = (struct catchup){.running = true, .index = 4};
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask));
    CHECK(ask.live_index == 2);
    *catchup = (struct catchup){.running = true, .index = 4, .size = 1000};
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask));
    CHECK(ask.live_index == 4);
    kit_close(&kit);
}

/* Logs `count` entries, and lets `ms` pass, in which SLOT_3 replies that it has the log up to
 * `match`. Returns the log index from which the leader then keeps entries without a limit. */
static uint64_t kept_after(struct kit *kit, uint32_t count, uint64_t match, uint64_t ms)
{
    struct message_may_cut ask = {0};
    if (count > 0) {
        kit_propose(kit, count, 10, ENTRY_DATA);
        kit_flush(kit);
        kit_stored(kit, LIFE, 2);
    }
    for (uint64_t passed = 0; passed < ms; passed += RAFT_CUT_MS) {
        kit_acknowledge(kit, SLOT_3, match);
        CHECK(wait_for_ask(kit, RAFT_CUT_MS, &ask));
    }
    return ask.last_index - ask.needed_entries;
}

enum { ALMOST_STALLED_MS = RAFT_STALLED_MS - 5 * RAFT_CUT_MS, REST_MS = 10 * RAFT_CUT_MS };

/* Describes a transfer to SLOT_3, for which no slice is due. */
static void set_transfer(struct kit *kit, uint64_t index, uint64_t received)
{
    kit->raft->peers.at[SLOT_3].catchup = (struct catchup){.running = true,
                                                           .index = index,
                                                           .size = 1000,
                                                           .received = received,
                                                           .not_before_ms = UINT64_MAX};
}

TEST(a_transfer_keeps_the_log_only_while_new_bytes_arrive)
{
    struct kit kit;
    lead(&kit);
    CHECK_NUMBER(kept_after(&kit, 8, 2, REST_MS), 2);
    for (uint64_t received = 0; received <= 200; received += 100) {
        set_transfer(&kit, 4, received);
        CHECK_NUMBER(kept_after(&kit, 0, 2, ALMOST_STALLED_MS), 4);
    }
    set_transfer(&kit, 4, 0); /* it starts again, and comes no further */
    CHECK_NUMBER(kept_after(&kit, 0, 2, RAFT_CUT_MS), 4);
    set_transfer(&kit, 4, 200);
    CHECK_NUMBER(kept_after(&kit, 0, 2, REST_MS), 10);
    set_transfer(&kit, 7, 0); /* a newer snapshot */
    CHECK_NUMBER(kept_after(&kit, 0, 2, REST_MS), 7);
    kit_close(&kit);
}

TEST(a_silent_peer_keeps_the_log_only_while_it_may_be_installing_a_snapshot)
{
    struct kit kit;
    struct message_may_cut ask;
    lead(&kit);
    CHECK_NUMBER(kept_after(&kit, 8, 2, REST_MS), 2);
    CHECK(wait_for_ask(&kit, RAFT_LIVE_MS + RAFT_CUT_MS, &ask) && ask.needed_entries == 0);
    set_transfer(&kit, 4, 1000);
    CHECK_NUMBER(kept_after(&kit, 0, 2, RAFT_CUT_MS), 4);
    CHECK(wait_for_ask(&kit, ALMOST_STALLED_MS, &ask) && ask.needed_entries == 6);
    CHECK(wait_for_ask(&kit, REST_MS, &ask) && ask.needed_entries == 0);
    kit_close(&kit);
}

TEST(a_peer_that_receives_entries_keeps_the_log_only_while_it_gains)
{
    struct kit kit;
    lead(&kit);
    CHECK_NUMBER(kept_after(&kit, 18, 2, REST_MS), 2);
    CHECK_NUMBER(kept_after(&kit, 1, 4, ALMOST_STALLED_MS), 4);
    CHECK_NUMBER(kept_after(&kit, 3, 6, REST_MS), 24); /* slower than the writers */
    CHECK_NUMBER(kept_after(&kit, 0, 6, 2 * RAFT_STALLED_MS), 24);
    CHECK_NUMBER(kept_after(&kit, 0, 7, REST_MS), 7);
    struct message disk = {.type = MESSAGE_DISK_IS, .disk_is = {DISK_LOW, 100 << 20}};
    kit_tell(&kit, INPUT_DISK, &disk);
    CHECK_NUMBER(kept_after(&kit, 0, 7, REST_MS), 24);
    kit_close(&kit);
}

TEST(a_peer_that_was_level_for_long_keeps_the_log_when_it_falls_behind)
{
    struct kit kit;
    lead(&kit);
    CHECK_NUMBER(kept_after(&kit, 0, 2, RAFT_STALLED_MS + REST_MS), 2);
    CHECK_NUMBER(kept_after(&kit, 8, 2, REST_MS), 2);
    kit_close(&kit);
}

/* Its lag is larger than ever before, because entries were written during the transfer. */
TEST(a_peer_that_has_installed_a_snapshot_gains_from_its_new_lag)
{
    struct kit kit;
    lead(&kit);
    CHECK_NUMBER(kept_after(&kit, 0, 2, REST_MS), 2);
    CHECK_NUMBER(kept_after(&kit, 18, 2, REST_MS), 2);
    set_transfer(&kit, 4, 1000);
    CHECK_NUMBER(kept_after(&kit, 0, 2, ALMOST_STALLED_MS), 4);
    kit.raft->peers.at[SLOT_3].catchup = (struct catchup){0};
    CHECK_NUMBER(kept_after(&kit, 0, 4, ALMOST_STALLED_MS), 4);
    CHECK_NUMBER(kept_after(&kit, 0, 5, ALMOST_STALLED_MS), 5);
    kit_close(&kit);
}

TEST(the_peer_that_is_furthest_behind_keeps_the_log)
{
    for (uint32_t behind = 0; behind < 2; behind++) {
        struct kit kit;
        struct message_may_cut ask = {0};
        lead(&kit);
        kit_propose(&kit, 8, 10, ENTRY_DATA);
        kit_flush(&kit);
        kit_stored(&kit, LIFE, 2);
        for (uint64_t ms = 0; ms < 2 * RAFT_CUT_MS; ms += kit.raft->heartbeat_ms) {
            kit_acknowledge(&kit, SLOT_2, behind == 0 ? 3 : 6);
            kit_acknowledge(&kit, SLOT_3, behind == 1 ? 3 : 6);
            kit_tick(&kit, kit.raft->heartbeat_ms);
            const struct message *message = kit_out(&kit, MESSAGE_MAY_CUT, 0);
            ask = message != NULL ? message->may_cut : ask;
            kit_flush(&kit);
        }
        CHECK_NUMBER(ask.last_index - ask.needed_entries, 3);
        kit_close(&kit);
    }
}

TEST(a_new_leader_forgets_the_snapshot_that_it_sent_in_an_earlier_term)
{
    struct kit kit;
    struct message_may_cut ask;
    kit_open(&kit);
    kit.raft->peers.at[SLOT_3].progress.snapshot_index = 2;
    kit_elect(&kit);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    kit_acknowledge(&kit, SLOT_2, 2);
    CHECK(wait_for_ask(&kit, 2 * RAFT_CUT_MS, &ask) && ask.needed_entries == ask.last_index);
    kit_close(&kit);
}

TEST(a_new_leader_keeps_the_log_for_a_peer_whose_position_it_does_not_know_yet)
{
    struct kit kit;
    struct message_may_cut ask;
    kit_lead(&kit);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    kit_acknowledge(&kit, SLOT_2, 2);
    CHECK(wait_for_ask(&kit, 2 * RAFT_CUT_MS, &ask) && ask.needed_entries == ask.last_index);
    kit_close(&kit);
}

/* Otherwise leaders that change every few minutes would keep the log for ever. */
TEST(a_new_leader_waits_only_briefly_for_the_first_progress)
{
    struct kit kit;
    struct message_may_cut ask;
    kit_lead(&kit);
    kit_propose(&kit, 8, 10, ENTRY_DATA);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    kit_acknowledge(&kit, SLOT_2, 10);
    CHECK(wait_for_ask(&kit, 2 * RAFT_CUT_MS, &ask));
    CHECK_NUMBER(kept_after(&kit, 0, 2, REST_MS), 2); /* learning its position is no progress */
    CHECK_NUMBER(kept_after(&kit, 0, 2, 3 * REST_MS), 10);
    kit_close(&kit);
}

TEST(one_cut_at_a_time_and_none_while_leadership_moves)
{
    struct kit kit;
    struct message_may_cut ask;
    struct message applied = {.type = MESSAGE_APPLIED, .applied = {.index = 3}};
    struct message nothing = {.type = MESSAGE_CUT_AT};
    lead(&kit);
    kit_tell(&kit, INPUT_CUT, &nothing);
    CHECK(kit.raft->log.last == 2);
    CHECK(decided(&kit) && kit.raft->log.last == 3);
    CHECK(!decided(&kit)); /* of a state that does not know of the first one */
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    CHECK(!wait_for_ask(&kit, 2 * RAFT_CUT_MS, &ask));
    kit_acknowledge(&kit, SLOT_2, 3);
    kit_tell(&kit, INPUT_APPLIED, &applied);
    CHECK(wait_for_ask(&kit, 2 * RAFT_CUT_MS, &ask));
    kit_step(&kit, (struct raft_input){.kind = INPUT_TRANSFER, .number = 2});
    CHECK(!decided(&kit));
    kit_close(&kit);
}

/* S8: what makes room is logged while clients are refused. */
/* Before that a leader does not know what is committed (I27). */
TEST(nothing_is_cut_before_an_entry_of_the_own_term_is_committed)
{
    struct kit kit;
    kit_lead(&kit);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    CHECK(kit.raft->commit < kit.raft->term_first && !decided(&kit));
    kit_acknowledge(&kit, SLOT_2, 2);
    CHECK(kit.raft->commit == kit.raft->term_first && decided(&kit));
    kit_close(&kit);
}

TEST(a_low_disk_does_not_keep_the_log_from_being_cut)
{
    struct kit kit;
    struct message disk = {.type = MESSAGE_DISK_IS, .disk_is = {1, 1000}};
    lead(&kit);
    kit_tell(&kit, INPUT_DISK, &disk);
    kit_propose(&kit, 1, 10, ENTRY_DATA);
    CHECK(kit_out(&kit, MESSAGE_REFUSED, 0) != NULL);
    CHECK(decided(&kit));
    uint64_t last = kit.raft->log.last; /* nor from being told to keep less */
    kit_propose(&kit, 1, 10, ENTRY_SETTINGS);
    CHECK(kit_out(&kit, MESSAGE_REFUSED, 0) == NULL && kit.raft->log.last == last + 1);
    kit_close(&kit);
}

/* Proposes three puts in one message, of which the last only deletes. Returns how many are logged.
 */
static uint64_t propose_deletions(struct kit *kit)
{
    const struct change deletion = {.has_key = true, .key = SPAN("k", 1), .removes = true};
    struct change seconds[] = {deletion, deletion, deletion};
    SCOPED(bytes) records = {0};
    uint64_t before = kit->raft->log.last;
    seconds[0].removes = false;
    seconds[1].data = SPAN("data", 4);
    for (size_t i = 0; i < COUNT_OF(seconds); i++) {
        SCOPED(bytes) body = {0};
        change_body_begin(&body, 2);
        change_body_add(&body, &deletion);
        change_body_add(&body, &seconds[i]);
        struct entry entry = {.kind = ENTRY_DATA, .change_count = 2, .body = bytes_span(&body)};
        entry_encode(&entry, &records);
    }
    struct message message = {.type = MESSAGE_PROPOSE, .propose.records = bytes_span(&records)};
    kit_tell(kit, INPUT_PROPOSE, &message);
    return kit->raft->log.last - before;
}

TEST(a_low_disk_admits_deletions_until_only_its_reserve_is_left)
{
    struct kit kit;
    struct message_may_cut ask;
    struct message disk = {.type = MESSAGE_DISK_IS, .disk_is = {DISK_LOW, 100 << 20}};
    lead(&kit);
    kit_tell(&kit, INPUT_DISK, &disk);
    CHECK(propose_deletions(&kit) == 1);
    kit_flush(&kit);
    kit_stored(&kit, LIFE, 2);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask) && ask.leading_ms > 0);
    disk.disk_is.free_bytes = 25 << 20;
    kit_tell(&kit, INPUT_DISK, &disk);
    CHECK(propose_deletions(&kit) == 0);
    CHECK(wait_for_ask(&kit, RAFT_CUT_MS, &ask) && ask.leading_ms == 0);
    kit_close(&kit);
}

TEST(a_follower_logs_nothing)
{
    struct kit kit;
    kit_open(&kit);
    CHECK(kit.raft->role == ROLE_FOLLOWER);
    CHECK(!decided(&kit));
    kit_close(&kit);
}

TEST_MAIN()
