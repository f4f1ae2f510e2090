/* Records of the tables beside the mark: applied like a put, without a change, and without making
 * a cut void that is under way. */
#include "storage/apply/apply_tables.h"

#include "protocol/wire.h"
#include "storage/apply/apply.h"
#include "storage/apply/retention.h"
#include "tests/kit/apply_kit.h"
#include "tests/kit/checkpoints_kit.h"
#include "tests/kit/test.h"

static struct bench bench;

static void set_level(uint64_t txid, uint64_t level)
{
    SCOPED(bytes) body = {0};
    struct entry entry = {.kind = ENTRY_SETTINGS, .born = bench.apply.at.ts};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, "cluster.feature_level", level);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE && bench.effect.err == ERR_NONE);
}

/* A cluster of this feature level with 9 changes. */
static void open_at_level(uint64_t level)
{
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    set_level(99, level);
    put(&bench, 1, 9, "a", "x");
}

static int tear_down(void **state)
{
    bench_close(&bench);
    return 0;
}

/* Ends the node: ERR_VERSION. Otherwise the outcome. */
static enum err apply_record(uint64_t txid, const struct checkpoint_record *record)
{
    SCOPED(bytes) body = {0};
    struct entry entry = {.kind = ENTRY_CHECKPOINT, .born = bench.apply.at.ts};
    checkpoint_record_encode(record, &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    TRY(run(&bench, kit_append(&bench.kit, &entry)));
    return bench.effect.err;
}

static enum err start(uint64_t txid, uint64_t id, uint64_t after)
{
    struct checkpoint_record record = start_record("*", "one", id, after);
    return apply_record(txid, &record);
}

static enum err end(uint64_t txid, uint64_t id)
{
    struct checkpoint_record record = end_record("*", "one", id);
    record.history = SPAN("0000000000001267", 16); /* of kit_founding() */
    return apply_record(txid, &record);
}

static uint64_t cut(uint64_t first_id, bool by_bytes)
{
    SCOPED(bytes) body = {0};
    struct retention_cut target = {.first_id = first_id,
                                   .keep_index = 1,
                                   .settings_index = bench.apply.at.settings_index,
                                   .by_bytes = by_bytes};
    struct entry entry = {.kind = ENTRY_CUT};
    retention_encode(&target, &body);
    entry.body = bytes_span(&body);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE);
    return bench.apply.at.first_id;
}

TEST(a_record_has_an_outcome_and_changes_no_id)
{
    const struct apply_mark *at = &bench.apply.at;
    const struct apply_tables *tables = &bench.apply.tables;
    open_at_level(2);
    uint64_t settings_index = at->settings_index;
    CHECK(start(2, 5, 0) == ERR_NONE && bench.effect.change_count == 0);
    CHECK(!effect_has_changes(&bench.effect) && at->last_id == 9);
    CHECK(tables->changed[APPLY_TABLE_CHECKPOINTS] == at->index);
    CHECK(end(3, 5) == ERR_NONE && tables->checkpoints.at[0].newest.id == 5);
    CHECK(tables->checkpoints.at[0].newest.time == at->ts);
    uint64_t changed = at->index;
    CHECK(start(2, 5, 0) == ERR_NONE && bench.effect.index == changed - 1); /* a retry */
    CHECK(start(2, 6, 0) == ERR_TXID_REUSED);
    CHECK(start(4, 10, 5) == ERR_AHEAD && end(5, 6) == ERR_PRECONDITION);
    CHECK(tables->changed[APPLY_TABLE_CHECKPOINTS] == changed);
    CHECK(at->settings_index == settings_index);
}

TEST(below_feature_level_2_such_an_entry_stops_the_node)
{
    open_at_level(1);
    CHECK(start(2, 5, 0) == ERR_VERSION);
}

TEST(a_cut_does_not_pass_a_live_hold)
{
    open_at_level(2);
    CHECK(start(2, 5, 0) == ERR_NONE); /* holds the whole log */
    CHECK(cut(2, false) == 1);
    CHECK(end(3, 5) == ERR_NONE);
    CHECK(cut(7, false) == 1 && bench.apply.at.keep_index == 0);
    CHECK(cut(6, false) == 6 && bench.apply.at.keep_index == 1);
    bench.kit.ts = bench.apply.tables.checkpoints.at[0].hold_until - 2;
    CHECK(cut(7, false) == 6);
    CHECK(cut(7, false) == 7); /* the hold has ended */
}

TEST(the_limit_in_bytes_goes_before_a_hold)
{
    open_at_level(2);
    CHECK(start(2, 5, 0) == ERR_NONE && end(3, 5) == ERR_NONE);
    CHECK(cut(8, true) == 8);
    CHECK(cut(9, false) == 9); /* nothing is left to hold */
}

TEST(servers_of_level_1_do_not_know_that_a_cut_was_made_by_bytes)
{
    open_at_level(1);
    CHECK(cut(8, true) == 1 && cut(8, false) == 8);
}

TEST(a_validator_is_set_by_an_entry)
{
    SCOPED(bytes) body = {0};
    const struct validator_change change = {.name = SPAN("prices", 6),
                                            .url = SPAN("http://host/", 12),
                                            .timeout_ms = VALIDATOR_UNCHANGED,
                                            .on_failure = VALIDATOR_UNCHANGED};
    struct entry entry = {.kind = ENTRY_VALIDATOR};
    open_at_level(2);
    entry.born = bench.apply.at.ts;
    validators_encode_body(&change, &body);
    entry.body = bytes_span(&body);
    kit_txid(5, entry.txid);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE && bench.effect.err == ERR_NONE);
    CHECK(bench.apply.tables.validators.count == 1 && bench.apply.tables.checkpoints.count == 0);
    CHECK(bench.apply.tables.changed[APPLY_TABLE_VALIDATORS] == bench.apply.at.index);
}

/* A place that a client with this key, or one without, sends. */
static enum err place(uint64_t txid, const char *name, uint64_t position, uint64_t hold_s,
                      uint8_t writer)
{
    SCOPED(bytes) body = {0};
    struct entry entry = {.kind = ENTRY_CONSUMER, .born = bench.apply.at.ts, .writer = {writer}};
    consumer_reports_encode(&(struct consumer_report){.name = SPAN_TEXT(name),
                                                      .history = SPAN("0000000000001267", 16),
                                                      .position = position,
                                                      .hold_s = hold_s},
                            &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE);
    return bench.effect.err;
}

TEST(a_client_that_is_no_operator_has_its_own_consumers)
{
    open_at_level(2);
    bench.apply.at.clients = (struct clients){
        .at = {{.name = "billing", .key = {7}}, {.name = "boss", .key = {8}, .is_operator = 1}},
        .count = 2};
    CHECK(place(2, "billing.eu", 3, CONSUMER_UNCHANGED, 7) == ERR_NONE);
    CHECK(place(3, "other", 3, CONSUMER_UNCHANGED, 7) == ERR_DENIED);
    CHECK(place(4, "billing", 3, 60, 7) == ERR_DENIED);
    CHECK(place(5, "other", 3, 60, 8) == ERR_NONE && place(6, "more", 3, 60, 0) == ERR_NONE);
    CHECK(place(7, "billing", 3, CONSUMER_UNCHANGED, 9) == ERR_DENIED); /* an unknown key */
    CHECK(bench.apply.tables.consumers.count == 3);
}

TEST(consumers_keep_their_holds_when_the_feature_level_rises_to_5)
{
    static const char long_name[] = "123456789012345678901234567890123";
    const struct apply_tables *tables = &bench.apply.tables;
    open_at_level(4);
    CHECK(place(2, "a", 6, 60, 0) == ERR_NONE && place(3, long_name, 7, 0, 0) == ERR_BAD_REQUEST);
    set_level(98, 5);
    CHECK(tables->consumers.count == 0 && tables->consumer_updates.size > 0);
    CHECK(tables->changed[APPLY_TABLE_CONSUMERS] == bench.apply.at.index);
    CHECK(cut(8, false) == 1 && tables->consumer_updates.size == 0 && cut(7, false) == 7);
    CHECK(place(4, long_name, 7, 0, 0) == ERR_NONE && tables->consumer_set.count == 2);
}

TEST(the_log_is_kept_for_the_lowest_of_all_holds)
{
    open_at_level(2);
    CHECK(place(2, "a", 6, 60, 0) == ERR_NONE && cut(8, false) == 1 && cut(7, false) == 7);
    CHECK(start(3, 9, 0) == ERR_NONE && end(4, 9) == ERR_NONE);
    CHECK(cut(9, false) == 7 && place(5, "a", 8, 60, 0) == ERR_NONE && cut(9, false) == 9);
}

/* Revokes a key that begins with this byte. */
static enum err revoke(uint64_t txid, uint8_t key)
{
    SCOPED(bytes) body = {0};
    struct entry entry = {.kind = ENTRY_REVOCATION, .born = bench.apply.at.ts};
    revocations_encode_body(&(struct revocation){.writer = {key}, .until = UINT32_MAX}, &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE);
    return bench.effect.err;
}

/* A put by this key, with or without a certificate. */
static enum err put_by(uint64_t txid, uint8_t key, uint8_t flags)
{
    SCOPED(bytes) body = {0};
    struct entry entry = {.kind = ENTRY_DATA,
                          .flags = flags,
                          .change_count = 1,
                          .born = bench.apply.at.ts,
                          .writer = {key}};
    change_body_begin(&body, 1);
    change_body_add(&body, &(struct change){.data = SPAN("x", 1)});
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE);
    return bench.effect.err;
}

/* Whatever the node knew that took the write: one that was cut off brings nothing in. */
TEST(a_revoked_key_writes_nothing_more)
{
    open_at_level(2);
    bench.apply.at.clients = (struct clients){.at = {{.name = "listed", .key = {7}}}, .count = 1};
    CHECK(put_by(2, 9, ENTRY_CERTIFIED) == ERR_NONE && put_by(3, 7, 0) == ERR_NONE);
    CHECK(put_by(4, 9, 0) == ERR_DENIED); /* neither listed nor with a certificate */
    CHECK(revoke(5, 9) == ERR_NONE && revoke(6, 7) == ERR_NONE);
    CHECK(put_by(7, 9, ENTRY_CERTIFIED) == ERR_DENIED && put_by(8, 7, 0) == ERR_DENIED);
    CHECK(put_by(9, 8, ENTRY_CERTIFIED) == ERR_NONE);
}

TEST(from_feature_level_4_on_log_time_drops_no_revocation)
{
    const struct revocations *table = &bench.apply.tables.revocations;
    const uint64_t ahead_s = UINT32_MAX + UINT64_C(5);
    open_at_level(3);
    bench.kit.ts = ahead_s * 1000000000;
    CHECK(run(&bench, kit_append(&bench.kit, &(struct entry){.kind = ENTRY_NOOP})) == ERR_NONE);
    CHECK(revoke(2, 7) == ERR_NONE && revoke(3, 8) == ERR_NONE && table->count == 1);
    set_level(4, 4);
    CHECK(table->count == 1 && table->at[0].until == ahead_s); /* the floor */
    CHECK(bench.apply.tables.changed[APPLY_TABLE_REVOCATIONS] == bench.apply.at.index);
    CHECK(revoke(5, 9) == ERR_NONE && revoke(6, 10) == ERR_NONE);
    CHECK(put_by(7, 9, ENTRY_CERTIFIED) == ERR_DENIED);
}

TEST(a_table_reads_back_from_its_bytes)
{
    static struct apply_tables back;
    open_at_level(2);
    CHECK(start(2, 5, 0) == ERR_NONE && place(3, "a", 6, 60, 0) == ERR_NONE);
    CHECK(revoke(4, 9) == ERR_NONE);
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++) {
        struct span saved = apply_tables_save(&bench.apply.tables, table);
        CHECK(saved.size > 0 || table == APPLY_TABLE_VALIDATORS || table == APPLY_TABLE_WRITERS);
        CHECK(apply_tables_load(&back, table, saved) == ERR_NONE);
        CHECK(span_equal(apply_tables_save(&back, table), saved));
        CHECK(apply_tables_load(&back, table, SPAN("x", 1)) == ERR_BAD_MESSAGE);
        CHECK(apply_tables_has(apply_tables_kind(table)));
    }
    CHECK(!apply_tables_has(ENTRY_HOLDER));
}

TEST_MAIN_FIXTURE(NULL, tear_down)
