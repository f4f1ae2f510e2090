/* What is cut: gone for readers at once, from the disk when it may; asked of settings, holders and
 * rules; the apply and state threads on real files. */
#include "tests/kit/threads_kit.h"
#include "protocol/wire.h"
#include "storage/apply/retention.h"
#include "tests/kit/test.h"

#include <stdint.h>

/* Asks the state thread for a cut, and logs what it says. */
static void cut(struct kit_threads *threads, struct log_kit *kit, uint64_t live_index)
{
    struct message ask = {.type = MESSAGE_MAY_CUT};
    uint64_t before = threads->cut_answers;
    ask.may_cut = (struct message_may_cut){
        .ts = kit->ts, .last_index = kit->last, .live_index = live_index, .down_index = kit->last};
    CHECK(link_send(&threads->to_state, 0, &ask) == ERR_NONE);
    KIT_WAIT(threads, threads->cut_answers > before);
    CHECK(threads->cut_body.size > 0);
    struct entry entry = {.kind = ENTRY_CUT, .body = bytes_span(&threads->cut_body)};
    kit_store(threads, kit_append(kit, &entry));
    kit_commit(threads, kit->last, kit->term);
    KIT_WAIT(threads, threads->fed_index == kit->last);
}

/* An ask that brings no change. */
static void settle(struct kit_threads *threads, struct log_kit *kit, enum entry_kind kind,
                   struct bytes *body)
{
    struct entry entry = {.kind = kind, .born = 1000, .body = bytes_span(body)};
    kit_txid(kit->last + 1, entry.txid);
    kit_store(threads, kit_append(kit, &entry));
    kit_commit(threads, kit->last, kit->term);
    KIT_WAIT(threads, threads->fed_index == kit->last);
    bytes_close(body);
}

static void keep(struct kit_threads *threads, struct log_kit *kit, uint64_t min_records)
{
    struct bytes body = {0};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, "retention.min_records", min_records);
    settle(threads, kit, ENTRY_SETTINGS, &body);
}

/* For a minute; 0: removes. */
static void hold(struct kit_threads *threads, struct log_kit *kit, const char *name, uint64_t from)
{
    struct bytes body = {0};
    holders_encode_body(SPAN_TEXT(name), from, from > 0 ? 60 : 0, &body);
    settle(threads, kit, ENTRY_HOLDER, &body);
}

static void expect_truncated(struct kit_threads *threads, struct message_read read, const char *tag,
                             uint64_t first_id)
{
    const struct message_page *page = kit_read(threads, read, tag);
    CHECK(span_is(page->error, "E_TRUNCATED"));
    CHECK(page->first_id == first_id);
    CHECK(page->count == 0);
}

/* One page: how much is in it, and does it say that nothing was before? */
static void expect_page(struct kit_threads *threads, struct message_read read, const char *tag,
                        uint64_t count, bool at_start)
{
    const struct message_page *page;
    read.limit = 10000;
    page = kit_read(threads, read, tag);
    CHECK(page->error.size == 0);
    CHECK(page->count == count);
    CHECK(page->at_start == at_start);
}

/* Of 5000 changes those from `first` on are kept; "late" is on the last one only. */
static void expect_cut(struct kit_threads *threads, uint64_t first)
{
    expect_truncated(threads, (struct message_read){.limit = 5}, NULL, first);
    expect_truncated(threads, (struct message_read){.limit = 5}, "t3", first);
    expect_truncated(threads, (struct message_read){.since = first - 2}, NULL, first);
    expect_truncated(threads, (struct message_read){.since = first - 2, .exact = true}, NULL,
                     first);
    expect_truncated(threads, (struct message_read){.before = first}, NULL, first);
    expect_truncated(threads, (struct message_read){.before = 7}, "t3", first);
    expect_page(threads, (struct message_read){.since = first - 1}, NULL, 5001 - first, false);
    expect_page(threads, (struct message_read){.since = first - 1}, "t3", (5001 - first) / 10,
                false);
    expect_page(threads, (struct message_read){.since = first - 1}, "late", 1, true);
    expect_page(threads, (struct message_read){.before = first + 10}, NULL, 10, false);
    expect_page(threads, (struct message_read){.before = first + 10}, "t3", 1, false);
    expect_page(threads, (struct message_read){.before = 5001}, "late", 1, true);
    expect_page(threads, (struct message_read){.since = first - 1, .exact = true}, NULL, 1, false);
}

static void fetch(struct kit_threads *threads, uint64_t from, const char *error)
{
    struct message ask = {.type = MESSAGE_FETCH};
    uint64_t before = threads->fetches;
    ask.fetch = (struct message_fetch){.from = from, .to = from, .bytes = MiB(1)};
    CHECK(link_send(&threads->to_state, 0, &ask) == ERR_NONE);
    KIT_WAIT(threads, threads->fetches > before);
    CHECK(strcmp(threads->fetch_error, error) == 0);
}

/* 5000 changes in five parts of which four are sealed. */
static void furnish(struct kit_threads *threads, struct log_kit *kit)
{
    char index[160];
    for (uint32_t part = 0; part < 5; part++) {
        if (part > 0)
            kit_roll(threads);
        kit_fill(threads, kit, part < 4 ? 1000 : 999);
    }
    kit_store(threads, kit_put(kit, 5000, 1, 1, "late", "x"));
    kit_commit(threads, kit->last, 1);
    snprintf(index, sizeof index, "%s.index", threads->paths[3]);
    KIT_WAIT(threads, access(index, F_OK) == 0);
}

TEST(what_is_cut_is_gone_for_readers_at_once_and_from_the_disk_when_it_may)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    furnish(&threads, &kit);
    keep(&threads, &kit, 2500);
    cut(&threads, &kit, 1500); /* a server lacks what is behind */
    expect_cut(&threads, 2501);
    KIT_WAIT(&threads, access(threads.paths[0], F_OK) != 0);
    fetch(&threads, 1000, "E_TRUNCATED");
    fetch(&threads, 1001, "");
    cut(&threads, &kit, kit.last); /* it has come */
    KIT_WAIT(&threads, access(threads.paths[1], F_OK) != 0);
    CHECK(access(threads.paths[2], F_OK) == 0);
    fetch(&threads, 2000, "E_TRUNCATED");
    expect_cut(&threads, 2501);
    kit_stop(&threads);
    CHECK(threads.gone == 2);
    kit_start(&threads);
    expect_cut(&threads, 2501);
    keep(&threads, &kit, 3);
    cut(&threads, &kit, kit.last);
    KIT_WAIT(&threads, access(threads.paths[3], F_OK) != 0); /* what is left has no index yet */
    for (int round = 0; round < 2; round++) {
        expect_truncated(&threads, (struct message_read){.since = 4996}, NULL, 4998);
        expect_page(&threads, (struct message_read){.since = 4997}, NULL, 3, false);
        expect_page(&threads, (struct message_read){.since = 4997}, "t3", 0, false);
        expect_page(&threads, (struct message_read){.before = 5001}, NULL, 3, false);
        kit_stop(&threads);
        kit_start(&threads);
    }
    kit_store(&threads, kit_put(&kit, 9999, 1000, 1, "t3", "x"));
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.fed_index == kit.last);
    CHECK(threads.fed.first_id == 5001);
    expect_page(&threads, (struct message_read){.since = 4997}, "t3", 1, false);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

/* A snapshot ends at the last flush, and a server that joins later continues from there. */
TEST(a_trim_keeps_the_entries_after_the_last_flush)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    struct retention_cut decided;
    kit_threads_open(&threads);
    kit_start(&threads);
    furnish(&threads, &kit);
    keep(&threads, &kit, 10);
    cut(&threads, &kit, kit.last);
    CHECK(retention_decode(bytes_span(&threads.cut_body), &decided) == ERR_NONE);
    char path[256];
    SCOPED(state) state = {0};
    struct apply_mark flushed;
    snprintf(path, sizeof path, "%s/state.db", threads.directory);
    CHECK(state_open_reader(&state, path) == ERR_NONE);
    CHECK(state_read_mark(&state, &flushed) == ERR_NONE);
    CHECK(decided.keep_index >= 4000 && decided.keep_index <= flushed.index);
    state_close(&state);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

TEST(a_trim_keeps_the_entries_of_a_server_that_catches_up)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    struct retention_cut decided;
    struct message ask = {.type = MESSAGE_MAY_CUT};
    kit_threads_open(&threads);
    kit_start(&threads);
    furnish(&threads, &kit);
    keep(&threads, &kit, 10);
    ask.may_cut = (struct message_may_cut){.ts = kit.ts,
                                           .last_index = kit.last,
                                           .live_index = kit.last,
                                           .down_index = kit.last,
                                           .needed_entries = kit.last - 1500};
    CHECK(link_send(&threads.to_state, 0, &ask) == ERR_NONE);
    KIT_WAIT(&threads, threads.cut_answers > 0);
    CHECK(retention_decode(bytes_span(&threads.cut_body), &decided) == ERR_NONE);
    CHECK_NUMBER(decided.keep_index, 1500);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

/* What the api is told of holders is what is applied, and the cut asks them. */
TEST(a_holder_is_asked_by_the_cut_and_outlives_a_restart)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    furnish(&threads, &kit);
    uint64_t received = threads.holders_received;
    hold(&threads, &kit, "slow", 1201);
    hold(&threads, &kit, "fast", 1801);
    CHECK(threads.holders.count == 2 && threads.holders_received == received + 2);
    keep(&threads, &kit, 2500);
    CHECK(threads.holders_received == received + 2);
    cut(&threads, &kit, kit.last);
    expect_truncated(&threads, (struct message_read){.limit = 5}, NULL, 1201);
    kit_stop(&threads);
    threads.holders = (struct holders){0};
    kit_start(&threads);
    KIT_WAIT(&threads, threads.holders.count == 2);
    hold(&threads, &kit, "slow", 0);
    CHECK(threads.holders.count == 1);
    cut(&threads, &kit, kit.last);
    expect_truncated(&threads, (struct message_read){.limit = 5}, NULL, 1801);
    kit.ts += 61000000000; /* it has not come back */
    cut(&threads, &kit, kit.last);
    expect_cut(&threads, 2501);
    CHECK(threads.holders.count == 0);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

/* keep_s RULE_UNCHANGED: removes. */
static void rule(struct kit_threads *threads, struct log_kit *kit, const char *tag, uint64_t keep_s)
{
    struct bytes body = {0};
    rules_encode_body(SPAN_TEXT(tag), keep_s, RULE_UNCHANGED, RULE_UNCHANGED, &body);
    settle(threads, kit, ENTRY_RULE, &body);
}

/* Five parts of a thousand changes, ten seconds apart; each tenth bears "t3". */
TEST(the_rule_of_a_tag_is_asked_by_the_cut_and_outlives_a_restart)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_store(&threads, kit_bootstrap(&kit));
    for (uint32_t part = 0; part < 5; part++) {
        if (part > 0)
            kit_roll(&threads);
        kit.ts += 10000000000;
        kit_fill(&threads, &kit, 1000);
    }
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.fed_index == kit.last);
    rule(&threads, &kit, "t3", 25); /* which is since the third part */
    rule(&threads, &kit, "never", 3600);
    CHECK(threads.rules.count == 2 && threads.rules.at[1].keep_s == 25);
    keep(&threads, &kit, 100);
    cut(&threads, &kit, kit.last);
    expect_truncated(&threads, (struct message_read){.limit = 5}, NULL, 2003);
    kit_stop(&threads);
    threads.rules = (struct rules){0};
    kit_start(&threads);
    KIT_WAIT(&threads, threads.rules.count == 2);
    kit.ts += 10000000000; /* and now since the fourth */
    cut(&threads, &kit, kit.last);
    expect_truncated(&threads, (struct message_read){.limit = 5}, NULL, 3003);
    rule(&threads, &kit, "t3", RULE_UNCHANGED);
    CHECK(threads.rules.count == 1);
    cut(&threads, &kit, kit.last);
    expect_truncated(&threads, (struct message_read){.limit = 5}, NULL, 4901);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

TEST_MAIN()
