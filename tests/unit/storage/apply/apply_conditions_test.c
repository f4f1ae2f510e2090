/* apply_conditions_test.c - a put takes effect on its terms, or not at all, the same on every node.
 */
#include "protocol/log/conditions.h"
#include "protocol/wire.h"
#include "tests/kit/apply_kit.h"

/* A body {deadline, expect: [{kind: name, id}], changes: [{key, tags}]}; what is 0 or NULL is left
 * out. */
static void make_body(struct bytes *body, uint64_t deadline, const char *kind, const char *name,
                      uint64_t id, const char *key, bool removes)
{
    struct change change = {.has_key = key != NULL, .removes = removes};
    struct bytes changes = {0};
    bytes_clear(body);
    wire_pack_map(body, 1 + (deadline != 0) + (kind != NULL));
    if (deadline != 0)
        wire_pack_counter(body, "deadline", deadline);
    if (kind != NULL) {
        wire_pack_text(body, SPAN_TEXT("expect"));
        wire_pack_array(body, 1);
        wire_pack_map(body, 2);
        wire_pack_text(body, SPAN_TEXT(kind));
        wire_pack_text(body, SPAN_TEXT(name));
        wire_pack_counter(body, "id", id);
    }
    change.key = key != NULL ? SPAN_TEXT(key) : (struct span){0};
    change.tags.at[change.tags.count++] = SPAN_TEXT("cfg");
    change_body_begin(&changes, 1);
    change_body_add(&changes, &change);
    bytes_append(body, changes.data + 1, changes.size - 1); /* all but the head of its map */
    bytes_close(&changes);
}

static enum err put_if(struct bench *bench, uint64_t txid, const char *kind, const char *name,
                       uint64_t id, const char *key)
{
    SCOPED(bytes) body = {0};
    make_body(&body, 0, kind, name, id, key, false);
    CHECK(run(bench, kit_raw(&bench->kit, txid, bench->apply.at.ts, bytes_span(&body))) ==
          ERR_NONE);
    return bench->effect.err;
}

static void raise_level(struct bench *bench)
{
    SCOPED(bytes) body = {0};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, "cluster.feature_level", 2);
    struct entry entry = {
        .kind = ENTRY_SETTINGS, .born = bench->apply.at.ts, .body = bytes_span(&body)};
    kit_txid(99, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    CHECK(bench->effect.err == ERR_NONE);
}

static void begin(struct bench *bench)
{
    bench_open(bench, 1);
    CHECK(run(bench, kit_bootstrap(&bench->kit)) == ERR_NONE);
}

TEST(a_condition_on_a_key_holds_for_its_newest_change)
{
    struct bench bench;
    begin(&bench);
    raise_level(&bench);
    CHECK(put_if(&bench, 1, "key", "a", 0, "a") == ERR_NONE);
    CHECK(put_if(&bench, 2, "key", "a", 0, "a") == ERR_PRECONDITION);
    CHECK(bench.effect.first_id == 1 && bench.effect.change_count == 1);
    CHECK(bench.apply.at.last_id == 1);
    CHECK(put_if(&bench, 3, "key", "a", 1, "a") == ERR_NONE);
    CHECK(put_if(&bench, 2, "key", "a", 0, "a") == ERR_PRECONDITION); /* a retry, for ever */
    CHECK(put_if(&bench, 1, "key", "a", 0, "a") == ERR_NONE);         /* the same */
    CHECK(bench.apply.at.last_id == 2);
    bench_close(&bench);
}

TEST(a_deleted_key_is_absent)
{
    struct bench bench;
    SCOPED(bytes) body = {0};
    begin(&bench);
    raise_level(&bench);
    CHECK(put_if(&bench, 1, NULL, NULL, 0, "a") == ERR_NONE);
    make_body(&body, 0, NULL, NULL, 0, "a", true);
    CHECK(run(&bench, kit_raw(&bench.kit, 2, bench.apply.at.ts, bytes_span(&body))) == ERR_NONE);
    CHECK(put_if(&bench, 3, "key", "a", 0, "a") == ERR_NONE);
    bench_close(&bench);
}

TEST(a_condition_on_a_tag_holds_for_its_newest_change)
{
    struct bench bench;
    begin(&bench);
    raise_level(&bench);
    CHECK(put_if(&bench, 1, "tag", "cfg", 0, NULL) == ERR_NONE);
    CHECK(put_if(&bench, 2, "tag", "cfg", 0, NULL) == ERR_PRECONDITION);
    CHECK(put_if(&bench, 3, "tag", "cfg", 1, NULL) == ERR_NONE);
    bench_close(&bench);
}

TEST(a_write_that_comes_after_its_deadline_never_appears)
{
    struct bench bench;
    SCOPED(bytes) body = {0};
    begin(&bench);
    raise_level(&bench);
    for (uint64_t late = 0; late < 2; late++) {
        uint64_t deadline = bench.kit.ts + 1 - late; /* the entry gets the next time */
        make_body(&body, deadline, NULL, NULL, 0, NULL, false);
        struct entry entry = {.kind = ENTRY_DATA,
                              .born = bench.apply.at.ts,
                              .deadline = deadline,
                              .body = bytes_span(&body)};
        kit_txid(10 + late, entry.txid);
        CHECK(run(&bench, kit_append(&bench.kit, &entry)) == ERR_NONE);
        CHECK(bench.effect.err == (late ? ERR_ABORTED : ERR_NONE));
    }
    CHECK(bench.apply.at.last_id == 1);
    bench_close(&bench);
}

/* As servers of level 1 decide it: else one log would make two states. */
TEST(below_feature_level_2_terms_are_unknown_fields)
{
    struct bench bench;
    begin(&bench);
    CHECK(put_if(&bench, 1, "key", "a", 0, "a") == ERR_UNSUPPORTED);
    CHECK(put_if(&bench, 2, "key", "", 0, "a") == ERR_UNSUPPORTED);
    raise_level(&bench);
    CHECK(put_if(&bench, 1, "key", "a", 0, "a") == ERR_UNSUPPORTED);
    CHECK(put_if(&bench, 3, "key", "", 0, "a") == ERR_BAD_REQUEST);
    bench_close(&bench);
}

static bool add_id(void *owner, struct span key, struct key_version version)
{
    *(uint64_t *)owner += version.id;
    return true;
}

TEST(a_walk_visits_only_the_newest_change_of_a_key_in_both_generations)
{
    const uint8_t key[HASH_KEY_SIZE] = {1};
    struct recent_keys recent;
    uint64_t sum = 0;
    recent_keys_open(&recent, key);
    recent_keys_add(&recent, SPAN_TEXT("p/a"), (struct key_version){.id = 1}, NULL, 10);
    recent_keys_add(&recent, SPAN_TEXT("p/b"), (struct key_version){.id = 20}, NULL, 11);
    recent_keys_written(&recent, 9);
    recent_keys_add(&recent, SPAN_TEXT("p/a"), (struct key_version){.id = 300}, NULL, 12);
    recent_keys_walk(&recent, SPAN_TEXT("p/"), add_id, &sum);
    CHECK(sum == 320);
    recent_keys_close(&recent);
}

TEST(recent_keys_are_forgotten_when_they_are_written)
{
    const uint8_t key[HASH_KEY_SIZE] = {1};
    struct recent_keys recent;
    struct key_version found;
    recent_keys_open(&recent, key);
    recent_keys_add(&recent, SPAN_TEXT("a"), (struct key_version){.id = 1}, NULL, 10);
    recent_keys_written(&recent, 9); /* a is the older generation now */
    recent_keys_add(&recent, SPAN_TEXT("b"), (struct key_version){.id = 2}, NULL, 11);
    recent_keys_written(&recent, 9);
    CHECK(recent_keys_find(&recent, SPAN_TEXT("a"), &found) && found.id == 1);
    recent_keys_add(&recent, SPAN_TEXT("a"), (struct key_version){.id = 3}, NULL, 12);
    CHECK(recent_keys_find(&recent, SPAN_TEXT("a"), &found) && found.id == 3);
    recent_keys_written(&recent, 10);
    CHECK(recent_keys_find(&recent, SPAN_TEXT("a"), &found) && found.id == 3);
    recent_keys_written(&recent, 12);
    recent_keys_add(&recent, SPAN_TEXT("c"), (struct key_version){.id = 4}, NULL, 13);
    recent_keys_written(&recent, 12);
    CHECK(!recent_keys_find(&recent, SPAN_TEXT("a"), &found));
    CHECK(recent_keys_find(&recent, SPAN_TEXT("c"), &found) && found.id == 4);
    recent_keys_close(&recent);
}

static enum err run_abort(struct bench *bench, uint64_t txid)
{
    struct entry entry = {.kind = ENTRY_ABORT, .born = bench->apply.at.ts};
    kit_txid(txid, entry.txid);
    enum err err = run(bench, kit_append(&bench->kit, &entry));
    return err != ERR_NONE ? err : bench->effect.err;
}

TEST(the_first_of_a_put_and_its_abort_decides)
{
    struct bench bench;
    begin(&bench);
    raise_level(&bench);
    CHECK(run_abort(&bench, 1) == ERR_ABORTED);
    put(&bench, 1, 1, "red", "late");
    CHECK(bench.effect.err == ERR_ABORTED && bench.apply.at.last_id == 0);
    put(&bench, 2, 1, "red", "done");
    CHECK(bench.effect.err == ERR_NONE && bench.apply.at.last_id == 1);
    CHECK(run_abort(&bench, 2) == ERR_NONE && bench.effect.first_id == 1);
    CHECK(run_abort(&bench, 1) == ERR_ABORTED);
    bench_close(&bench);
}

TEST(below_feature_level_2_an_abort_stops_the_node)
{
    struct bench bench;
    begin(&bench);
    CHECK(run_abort(&bench, 1) == ERR_VERSION);
    bench_close(&bench);
}

TEST(a_later_deadline_makes_no_other_body)
{
    SCOPED(bytes) first = {0}, second = {0}, other = {0};
    struct bytes *const bodies[] = {&first, &second, &other};
    for (uint64_t i = 0; i < 3; i++) {
        wire_pack_map(bodies[i], 2);
        wire_pack_counter(bodies[i], "deadline", 1000000000000 + i % 2);
        wire_pack_counter(bodies[i], "changes", i / 2);
    }
    uint64_t hash = change_body_hash(bytes_span(&first), true);
    CHECK(hash == change_body_hash(bytes_span(&second), true));
    CHECK(hash != change_body_hash(bytes_span(&other), true));
    CHECK(change_body_hash(bytes_span(&first), false) == hash_short(bytes_span(&first)));
    CHECK(change_body_hash(SPAN("\x82\xa8"
                                "dead",
                                6),
                           true) == hash_short(SPAN("\x82\xa8"
                                                    "dead",
                                                    6)));
}

TEST_MAIN()
