/* agreed: settings, cuts, holders and rules change by the log alone, the same everywhere; and the
 * mark that keeps them comes back from its bytes. */
#include "tests/kit/apply_kit.h"
#include "protocol/wire.h"
#include "storage/apply/retention.h"
#include "storage/state/state_mark.h"
#include "tests/kit/test.h"

/* An entry that changes one setting. */
static enum err set(struct bench *bench, uint64_t txid, const char *name, uint64_t value)
{
    struct bytes body = {0};
    struct entry entry = {.kind = ENTRY_SETTINGS, .born = bench->apply.at.ts};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, name, value);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    bytes_close(&body);
    return bench->effect.err;
}

TEST(settings_change_by_the_log_and_limit_what_comes_after)
{
    struct bench bench;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 2, "a", "x");
    CHECK(bench.effect.err == ERR_NONE);
    CHECK(set(&bench, 2, "limits.changes", 1) == ERR_NONE);
    CHECK(bench.effect.change_count == 0);
    CHECK(!effect_has_changes(&bench.effect));
    CHECK(bench.apply.at.settings_index == 3);
    CHECK(bench.apply.at.last_id == 2);
    put(&bench, 3, 2, "a", "x");
    CHECK(bench.effect.err == ERR_LIMIT);
    put(&bench, 4, 1, "a", "x");
    CHECK(bench.effect.first_id == 3);
    CHECK(set(&bench, 5, "limits.changes", 0) == ERR_LIMIT);
    CHECK(set(&bench, 6, "no.such", 1) == ERR_BAD_REQUEST);
    CHECK(bench.apply.at.settings_index == 3);
    CHECK(set(&bench, 7, "limits.changes", 5) == ERR_NONE);
    CHECK(set(&bench, 2, "limits.changes", 1) == ERR_NONE); /* told again, not done */
    CHECK(bench.effect.index == 3);
    CHECK(bench.apply.at.settings.changes == 5);
    CHECK(set(&bench, 2, "limits.changes", 3) == ERR_TXID_REUSED);
    put(&bench, 8, 5, "a", "x");
    CHECK(bench.effect.err == ERR_NONE);
    bench_close(&bench);
}

static enum err erase(struct bench *bench, uint64_t txid, struct erasure_order order)
{
    SCOPED(bytes) body = {0};
    erasure_order_encode(order, &body);
    struct entry entry = {
        .kind = ENTRY_ERASE, .born = bench->apply.at.ts, .body = bytes_span(&body)};
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    return bench->effect.err;
}

TEST(an_erasure_ends_only_at_the_boundary_that_it_names)
{
    static struct apply_mark back;
    static uint8_t content[STATE_MARK_MAX];
    const struct erasure_order here = {.has_boundary = true};
    struct bench bench;
    const struct apply_mark *at = &bench.apply.at;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    CHECK(set(&bench, 1, "cluster.feature_level", SETTINGS_LEVEL_BOUNDARY - 1) == ERR_NONE);
    CHECK(erase(&bench, 2, here) == ERR_BAD_REQUEST);
    CHECK(set(&bench, 3, "cluster.feature_level", SETTINGS_LEVEL_BOUNDARY) == ERR_NONE);
    CHECK(erase(&bench, 4, here) == ERR_NONE);
    const struct erasure_order to_moved = {true, at->boundary.ts};
    put(&bench, 5, 2, "a", "x");
    CHECK(erase(&bench, 6, here) == ERR_NONE);
    const struct erasure boundary = at->boundary;
    const struct erasure_order to_boundary = {true, boundary.ts};
    put(&bench, 7, 1, "a", "x");
    CHECK(erase(&bench, 6, here) == ERR_NONE); /* a repeated write does not move it */
    CHECK(erase(&bench, 8, to_moved) == ERR_PRECONDITION);
    CHECK(at->erasure.index == 0 && at->boundary.last_id == 2);
    size_t size = state_mark_encode(at, content);
    CHECK(state_mark_decode(SPAN(content, size - 1), &back) == ERR_CORRUPT);
    CHECK(state_mark_decode(SPAN(content, size), &back) == ERR_NONE);
    CHECK(memcmp(&back.boundary, &boundary, sizeof boundary) == 0);

    CHECK(erase(&bench, 9, to_boundary) == ERR_NONE);
    CHECK(at->erasure.index == boundary.index && at->erasure.last_id == 2);
    CHECK(at->erasure.ts == at->ts && memcmp(at->erasure.hash, boundary.hash, HASH_SIZE) == 0);
    CHECK(erase(&bench, 10, to_boundary) == ERR_PRECONDITION);
    CHECK(erase(&bench, 11, here) == ERR_NONE);
    CHECK(erase(&bench, 12, (struct erasure_order){0}) == ERR_NONE);
    CHECK(at->erasure.last_id == 3 && at->boundary.index == 0);
    bench_close(&bench);
}

/* Not refused, as a wrong value is: this version must not go on. */
TEST(a_higher_feature_level_stops_the_node)
{
    struct bench bench;
    struct bytes body = {0};
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    CHECK(set(&bench, 1, "cluster.feature_level", SETTINGS_FEATURE_LEVEL) == ERR_NONE);
    struct entry entry = {.kind = ENTRY_SETTINGS, .born = bench.apply.at.ts};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, "cluster.feature_level", SETTINGS_FEATURE_LEVEL + 1);
    entry.body = bytes_span(&body);
    kit_txid(2, entry.txid);
    uint64_t before = bench.apply.at.index;
    CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_VERSION);
    CHECK(bench.apply.at.index == before);
    bytes_close(&body);
    bench_close(&bench);
}

TEST(only_the_ttls_of_changes_after_their_level_count)
{
    struct bench bench;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 3, "a", "x");
    CHECK(bench.apply.at.ttl_from_id == 0);
    CHECK(set(&bench, 2, "cluster.feature_level", SETTINGS_LEVEL_KEYS) == ERR_NONE);
    CHECK(bench.apply.at.ttl_from_id == 4);
    put(&bench, 3, 1, "a", "x");
    CHECK(set(&bench, 4, "cluster.feature_level", SETTINGS_FEATURE_LEVEL) == ERR_NONE);
    CHECK(bench.apply.at.ttl_from_id == 4);
    bench_close(&bench);
}

static enum err cut(struct bench *bench, uint64_t first_id, uint64_t keep_index,
                    uint64_t settings_index)
{
    struct bytes body = {0};
    struct retention_cut cut = {first_id, keep_index, settings_index, {1}, false, 0};
    struct entry entry = {.kind = ENTRY_CUT};
    retention_encode(&cut, &body);
    entry.body = bytes_span(&body);
    enum err err = run(bench, kit_append(&bench->kit, &entry));
    bytes_close(&body);
    return err;
}

TEST(a_cut_only_ever_raises_what_is_cut)
{
    struct bench bench;
    const struct apply_mark *at = &bench.apply.at;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 9, "a", "x");
    CHECK(at->first_id == 1);
    CHECK(cut(&bench, 5, 2, 0) == ERR_NONE);
    CHECK(at->first_id == 5);
    CHECK(at->keep_index == 2);
    CHECK(at->cut_hash[0] == 1);
    CHECK(cut(&bench, 4, 1, 0) == ERR_NONE); /* of another leader, who was behind */
    CHECK(at->first_id == 5);
    CHECK(at->keep_index == 2);
    CHECK(cut(&bench, 11, 2, 0) == ERR_NONE); /* of what is not there */
    CHECK(cut(&bench, 6, 99, 0) == ERR_NONE); /* of entries that are not there */
    CHECK(at->first_id == 5);
    CHECK(set(&bench, 2, "retention.min_records", 100) == ERR_NONE);
    CHECK(cut(&bench, 7, 3, 0) == ERR_NONE); /* by settings that hold no more */
    CHECK(at->first_id == 5);
    CHECK(cut(&bench, 10, 3, at->settings_index) == ERR_NONE);
    CHECK(at->first_id == 10); /* all of it */
    struct entry broken = {.kind = ENTRY_CUT, .body = SPAN("short", 5)};
    CHECK(run(&bench, kit_append(&bench.kit, &broken)) == ERR_NONE);
    CHECK(at->first_id == 10);
    put(&bench, 3, 1, "a", "x");
    CHECK(bench.effect.first_id == 10);
    bench_close(&bench);
}

/* An entry that sets a holder for a minute, or with 0 removes it. */
static enum err hold(struct bench *bench, uint64_t txid, const char *name, uint64_t from)
{
    struct bytes body = {0};
    struct entry entry = {.kind = ENTRY_HOLDER, .born = bench->apply.at.ts};
    holders_encode_body(SPAN_TEXT(name), from, from > 0 ? 60 : 0, &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    bytes_close(&body);
    return bench->effect.err;
}

TEST(a_holder_is_an_ask_and_makes_earlier_cuts_void)
{
    struct bench bench;
    const struct apply_mark *at = &bench.apply.at;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 9, "a", "x");
    CHECK(hold(&bench, 2, "c", 4) == ERR_NONE);
    CHECK(bench.effect.change_count == 0);
    CHECK(at->settings_index == 3);
    CHECK(at->last_id == 9);
    CHECK(at->holders.at[0].until == at->ts + 60000000000);
    CHECK(cut(&bench, 6, 2, 0) == ERR_NONE); /* decided before it was here */
    CHECK(at->first_id == 1);
    CHECK(cut(&bench, 4, 2, 3) == ERR_NONE);
    CHECK(at->first_id == 4 && at->holders.count == 1);
    CHECK(hold(&bench, 3, "d", 3) == ERR_TRUNCATED);
    CHECK(hold(&bench, 4, "d", 11) == ERR_AHEAD);
    CHECK(hold(&bench, 5, "d", 0) == ERR_NOT_FOUND);
    CHECK(hold(&bench, 6, "d d", 5) == ERR_BAD_REQUEST);
    CHECK(at->settings_index == 3);
    CHECK(hold(&bench, 7, "d", 10) == ERR_NONE);
    uint64_t renewed = at->settings_index;
    CHECK(hold(&bench, 2, "c", 4) == ERR_NONE); /* told again, not done */
    CHECK(bench.effect.index == 3);
    CHECK(at->settings_index == renewed);
    CHECK(hold(&bench, 2, "c", 5) == ERR_TXID_REUSED);
    CHECK(cut(&bench, 8, 2, renewed) == ERR_NONE); /* the disk came first: not its any more */
    CHECK(at->first_id == 8 && at->holders.count == 1 && at->holders.at[0].from == 10);
    CHECK(hold(&bench, 8, "d", 0) == ERR_NONE);
    CHECK(at->holders.count == 0);
    bench_close(&bench);
}

/* An entry that says how long changes of a tag are kept; RULE_UNCHANGED removes. */
static enum err rule(struct bench *bench, uint64_t txid, const char *tag, uint64_t keep_s)
{
    struct bytes body = {0};
    struct entry entry = {.kind = ENTRY_RULE, .born = bench->apply.at.ts};
    rules_encode_body(SPAN_TEXT(tag), keep_s, RULE_UNCHANGED, RULE_UNCHANGED, &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    bytes_close(&body);
    return bench->effect.err;
}

TEST(a_rule_is_an_ask_and_makes_earlier_cuts_void)
{
    struct bench bench;
    const struct apply_mark *at = &bench.apply.at;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 9, "a", "x");
    CHECK(rule(&bench, 2, "a/*", 60) == ERR_NONE);
    CHECK(bench.effect.change_count == 0);
    CHECK(at->settings_index == 3 && at->last_id == 9);
    CHECK(at->rules.count == 1 && at->rules.at[0].keep_s == 60);
    CHECK(cut(&bench, 6, 2, 0) == ERR_NONE); /* decided before it was here */
    CHECK(at->first_id == 1);
    CHECK(cut(&bench, 6, 2, 3) == ERR_NONE);
    CHECK(at->first_id == 6 && at->rules.count == 1);
    CHECK(rule(&bench, 3, "b", RULE_UNCHANGED) == ERR_NOT_FOUND);
    CHECK(rule(&bench, 4, "b", RULE_KEEP_S_MAX + 1) == ERR_LIMIT);
    CHECK(rule(&bench, 5, "", 1) == ERR_BAD_REQUEST);
    CHECK(at->settings_index == 3);
    CHECK(rule(&bench, 6, "b", 7) == ERR_NONE);
    uint64_t changed = at->settings_index;
    CHECK(rule(&bench, 2, "a/*", 60) == ERR_NONE); /* told again, not done */
    CHECK(bench.effect.index == 3 && at->settings_index == changed);
    CHECK(rule(&bench, 2, "a/*", 61) == ERR_TXID_REUSED);
    CHECK(rule(&bench, 7, "a/*", RULE_UNCHANGED) == ERR_NONE);
    CHECK(at->rules.count == 1 && at->rules.at[0].keep_s == 7);
    bench_close(&bench);
}

/* An entry that names a client by a key of its own; "" removes. */
static enum err client(struct bench *bench, uint64_t txid, const char *name, const char *key)
{
    struct bytes body = {0};
    struct entry entry = {.kind = ENTRY_CLIENT, .born = bench->apply.at.ts};
    const struct clients_target wish = {SPAN_TEXT(name), SPAN_TEXT(key), CLIENT_UNCHANGED,
                                        CLIENT_UNCHANGED, CLIENT_UNCHANGED};
    clients_encode_body(&wish, &body);
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    bytes_close(&body);
    return bench->effect.err;
}

static void client_key(uint32_t number, char text[KEY_TEXT_SIZE])
{
    uint8_t key[KEY_SIZE] = {1};
    save_u32(key + 4, number);
    keys_print(key, text);
}

TEST(a_client_is_an_ask_and_changes_no_id)
{
    struct bench bench;
    const struct apply_mark *at = &bench.apply.at;
    char a[KEY_TEXT_SIZE], b[KEY_TEXT_SIZE];
    client_key(1, a);
    client_key(2, b);
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    CHECK(client(&bench, 2, "a", a) == ERR_NONE);
    CHECK(bench.effect.change_count == 0 && at->last_id == 0 && at->clients.count == 1);
    CHECK(client(&bench, 3, "b", a) == ERR_BAD_REQUEST); /* it is another one's */
    CHECK(client(&bench, 4, "b", b) == ERR_NONE);
    CHECK(client(&bench, 2, "a", a) == ERR_NONE); /* told again, not done */
    CHECK(bench.effect.index == 2);
    CHECK(client(&bench, 5, "a", "") == ERR_NONE);
    CHECK(at->clients.count == 1 && at->clients.at[0].name[0] == 'b');
    bench_close(&bench);
}

/* One change, or a setting, by who has the key with this number. */
static enum err say_as(struct bench *bench, uint64_t txid, uint32_t number, enum entry_kind kind)
{
    struct bytes body = {0};
    struct entry entry = {.kind = kind, .born = bench->apply.at.ts, .writer = {1}};
    const struct change change = {.data = SPAN("x", 1)};
    save_u32(entry.writer + 4, number);
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    if (kind == ENTRY_SETTINGS) {
        bytes_clear(&body);
        settings_encode(&settings_default, &body);
    }
    entry.body = bytes_span(&body);
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    bytes_close(&body);
    return bench->effect.err;
}

/* Whoever took them in: a node that was cut off had an old list. */
TEST(what_a_removed_key_wrote_is_refused)
{
    struct bench bench;
    char key[KEY_TEXT_SIZE];
    client_key(1, key);
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    CHECK(say_as(&bench, 2, 1, ENTRY_DATA) == ERR_DENIED);
    CHECK(client(&bench, 3, "a", key) == ERR_NONE);
    CHECK(say_as(&bench, 4, 1, ENTRY_DATA) == ERR_NONE);
    CHECK(say_as(&bench, 5, 1, ENTRY_SETTINGS) == ERR_DENIED); /* no operator */
    CHECK(say_as(&bench, 6, 2, ENTRY_DATA) == ERR_DENIED);
    CHECK(say_as(&bench, 2, 1, ENTRY_DATA) == ERR_DENIED); /* its outcome, for ever */
    CHECK(bench.effect.index == 2);
    CHECK(client(&bench, 7, "a", "") == ERR_NONE);
    CHECK(say_as(&bench, 8, 1, ENTRY_DATA) == ERR_DENIED);
    CHECK(bench.apply.at.last_id == 1);
    bench_close(&bench);
}

/* All of the mark comes back, with holders, rules and clients and without, in the first history and
 * in a later one. */
TEST(a_longer_mark_is_too_new_if_its_feature_level_says_so)
{
    static uint8_t content[STATE_MARK_MAX];
    struct apply_mark mark = apply_empty_mark(), back;
    mark.settings.feature_level = SETTINGS_FEATURE_LEVEL;
    size_t size = state_mark_encode(&mark, content);
    CHECK_NUMBER(state_mark_decode(SPAN(content, size + 3), &back), ERR_CORRUPT);
    mark.settings.feature_level++;
    size = state_mark_encode(&mark, content);
    CHECK_NUMBER(state_mark_decode(SPAN(content, size + 3), &back), ERR_VERSION);
}

TEST(the_mark_comes_back_from_its_bytes)
{
    struct bench bench;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 9, "a", "x");
    for (uint32_t round = 0; round < 6; round++) {
        static uint8_t content[STATE_MARK_MAX];
        struct apply_mark back = apply_empty_mark();
        if (round == 1)
            CHECK(hold(&bench, 2, "c", 4) == ERR_NONE);
        if (round == 2)
            bench.apply.at.parent = 7;
        if (round == 3) {
            bench.apply.at.ttl_from_id = 5;
            bench.apply.at.forgotten_id = 3;
            bench.apply.at.is_expiry_paused = true;
        }
        for (uint64_t i = 0; round == 3 && i < HOLDERS_MAX - 1; i++) {
            char name[16];
            snprintf(name, sizeof name, "h%llu", (unsigned long long)i);
            CHECK(hold(&bench, 10 + i, name, 1 + i % 9) == ERR_NONE);
        }
        for (uint64_t i = 0; round == 4 && i < RULES_MAX; i++) {
            char tag[16];
            snprintf(tag, sizeof tag, "t%llu", (unsigned long long)i);
            CHECK(rule(&bench, 50 + i, tag, 1 + i) == ERR_NONE);
        }
        for (uint32_t i = 0; round == 5 && i < CLIENTS_MAX; i++) {
            char name[16], key[KEY_TEXT_SIZE];
            snprintf(name, sizeof name, "c%u", i);
            client_key(i, key);
            CHECK(client(&bench, 100 + i, name, key) == ERR_NONE);
        }
        if (round == 5) {
            bench.apply.at.settings.feature_level = SETTINGS_LEVEL_TAG_RETENTION;
            bench.apply.at.tags = (struct tag_retention){1, 2, 3};
            bench.apply.at.erasure = (struct erasure){4, 5, 6, {7}};
        }
        size_t size = state_mark_encode(&bench.apply.at, content);
        CHECK(state_mark_decode(SPAN(content, size), &back) == ERR_NONE);
        CHECK(memcmp(&back, &bench.apply.at, sizeof back) == 0);
        uint8_t saved[SETTINGS_COUNT * 8]; /* an older version may have had no settings */
        size_t fewest = size - settings_save(&bench.apply.at.settings, saved);
        CHECK(state_mark_decode(SPAN(content, fewest - 1), &back) == ERR_CORRUPT);
        CHECK(state_mark_decode(SPAN(content, fewest), &back) == ERR_NONE);
    }
    bench_close(&bench);
}

TEST_MAIN()
