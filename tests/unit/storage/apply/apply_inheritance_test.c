/* apply_inheritance_test.c - a deletion takes effect only with the tags of the change it removes.
 */
#include "api/core/inherited_body.h"
#include "protocol/wire.h"
#include "storage/apply/apply_inheritance.h"
#include "tests/kit/apply_kit.h"

enum { TICKET = 77 };

static void set(struct bench *bench, uint64_t txid, const char *name, uint64_t value)
{
    SCOPED(bytes) body = {0};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, name, value);
    struct entry entry = {
        .kind = ENTRY_SETTINGS, .born = bench->apply.at.ts, .body = bytes_span(&body)};
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    CHECK(bench->effect.err == ERR_NONE);
}

static void begin(struct bench *bench, uint64_t level)
{
    bench_open(bench, 1);
    CHECK(run(bench, kit_bootstrap(&bench->kit)) == ERR_NONE);
    set(bench, 99, "cluster.feature_level", level);
}

/* Each letter of `letters` is a tag. */
static struct texts tags_of(const char *letters)
{
    struct texts tags = {0};
    for (; letters[tags.count] != '\0'; tags.count++)
        tags.at[tags.count] = SPAN(letters + tags.count, 1);
    return tags;
}

/* Encodes changes of the key "k", one for each word: its tags, or "-" for a plain deletion. */
static void encode(const char *const *words, struct bytes *body)
{
    uint32_t count = 0;
    while (words[count] != NULL)
        count++;
    change_body_begin(body, count);
    for (uint32_t i = 0; i < count; i++) {
        struct change change = {.has_key = true, .key = SPAN_TEXT("k")};
        change.removes = words[i][0] == '-';
        change.tags = tags_of(change.removes ? "" : words[i]);
        change_body_add(body, &change);
    }
}

#define CHANGES(...) ((const char *const[]){__VA_ARGS__, NULL})

static enum err apply_body(struct bench *bench, uint64_t txid, struct span body)
{
    CHECK(run(bench, kit_raw(&bench->kit, txid, bench->apply.at.ts, body)) == ERR_NONE);
    return bench->effect.err;
}

static enum err plain(struct bench *bench, uint64_t txid, const char *const *words)
{
    SCOPED(bytes) body = {0};
    encode(words, &body);
    return apply_body(bench, txid, bytes_span(&body));
}

/* Applies the put as the api proposes it when its lookup found these tags. `after` may be 0. */
static enum err marked(struct bench *bench, uint64_t txid, uint64_t after, const char *found,
                       const char *const *words)
{
    SCOPED(bytes) sent = {0}, body = {0};
    SCOPED(key_tags) known = {0};
    struct inheritance mark = {.ticket = TICKET, .has_after = after != 0};
    struct texts tags = tags_of(found);
    kit_txid(after, mark.after);
    key_tags_set(&known, SPAN_TEXT("k"), &tags);
    encode(words, &sent);
    CHECK(inherited_body_encode(bytes_span(&sent), false, &mark, &known, &body));
    return apply_body(bench, txid, bytes_span(&body));
}

TEST(a_stale_deletion_has_no_effect_and_no_outcome)
{
    struct bench bench;
    begin(&bench, 3);
    CHECK(plain(&bench, 1, CHANGES("ab")) == ERR_NONE);
    CHECK(marked(&bench, 2, 0, "", CHANGES("-")) == EFFECT_STALE);
    CHECK(marked(&bench, 2, 0, "a", CHANGES("-")) == EFFECT_STALE);
    CHECK(bench.effect.first_id == TICKET && bench.apply.at.last_id == 1);
    CHECK(marked(&bench, 2, 0, "cba", CHANGES("-")) == ERR_NONE && bench.effect.first_id == 2);
    CHECK(marked(&bench, 3, 0, "", CHANGES("-")) == EFFECT_STALE); /* a deletion has tags too */
    bench_close(&bench);
}

/* Applies a write of the key "k". If `was_private`, the api has rewritten it after that lookup. */
static enum err write_key(struct bench *bench, uint64_t txid, uint8_t flags, bool is_private,
                          bool was_private)
{
    SCOPED(bytes) headers = {0}, sent = {0}, body = {0};
    SCOPED(key_tags) known = {0};
    if (is_private)
        private_mark_set((struct span){0}, &headers);
    struct change change = {
        .has_key = true, .key = SPAN_TEXT("k"), .headers = bytes_span(&headers)};
    change_body_begin(&sent, 1);
    change_body_add(&sent, &change);
    key_tags_set(&known, change.key, &change.tags);
    key_tags_set_private(&known, change.key, true);
    CHECK(inherited_body_encode(bytes_span(&sent), true, &(struct inheritance){0}, &known, &body));
    struct entry entry = {.kind = ENTRY_DATA,
                          .flags = flags,
                          .born = bench->apply.at.ts,
                          .body = bytes_span(was_private ? &body : &sent)};
    kit_txid(txid, entry.txid);
    CHECK(run(bench, kit_append(&bench->kit, &entry)) == ERR_NONE);
    return bench->effect.err;
}

TEST(a_change_that_would_lose_the_private_mark_is_stale_from_level_9_on)
{
    struct bench bench;
    begin(&bench, 8);
    CHECK(write_key(&bench, 1, ENTRY_KEEPS_MARKS, false, false) == ERR_UNSUPPORTED);
    CHECK(write_key(&bench, 2, 0, true, false) == ERR_NONE);
    CHECK(marked(&bench, 3, 0, "", CHANGES("-")) == ERR_NONE);
    CHECK(write_key(&bench, 4, 0, true, false) == ERR_NONE);
    set(&bench, 98, "cluster.feature_level", 9);
    CHECK(marked(&bench, 5, 0, "", CHANGES("-")) == EFFECT_STALE);
    CHECK(write_key(&bench, 6, ENTRY_KEEPS_MARKS, false, false) == EFFECT_STALE);
    CHECK(write_key(&bench, 6, ENTRY_KEEPS_MARKS, false, true) == ERR_NONE);
    CHECK(write_key(&bench, 6, ENTRY_KEEPS_MARKS, false, false) == ERR_NONE);
    CHECK(bench.effect.first_id == 4 && bench.apply.at.last_id == 4);
    CHECK(write_key(&bench, 7, 0, false, false) == ERR_NONE);
    CHECK(write_key(&bench, 8, ENTRY_KEEPS_MARKS, false, false) == ERR_NONE);
    bench_close(&bench);
}

TEST(the_filter_of_private_keys_learns_of_each_private_change)
{
    struct bench bench;
    begin(&bench, 9);
    bench.apply.private_keys.is_complete = true;
    CHECK(write_key(&bench, 1, ENTRY_KEEPS_MARKS, false, false) == ERR_NONE);
    CHECK(write_key(&bench, 2, 0, true, false) == ERR_NONE);
    CHECK(write_key(&bench, 3, ENTRY_KEEPS_MARKS, false, false) == EFFECT_STALE);
    CHECK(write_key(&bench, 4, 0, false, false) == ERR_NONE);
    CHECK(write_key(&bench, 5, ENTRY_KEEPS_MARKS, false, false) == ERR_NONE);
    bench_close(&bench);
}

TEST(all_copies_of_a_deletion_get_the_first_outcome)
{
    struct bench bench;
    begin(&bench, 3);
    CHECK(plain(&bench, 1, CHANGES("a", "-")) == ERR_NONE);
    CHECK(marked(&bench, 1, 0, "x", CHANGES("a", "-")) == ERR_NONE && bench.effect.first_id == 1);
    CHECK(marked(&bench, 2, 0, "a", CHANGES("-")) == ERR_NONE && bench.effect.first_id == 3);
    CHECK(marked(&bench, 2, 0, "", CHANGES("-")) == ERR_NONE && bench.effect.first_id == 3);
    CHECK(plain(&bench, 2, CHANGES("-")) == ERR_NONE && bench.effect.first_id == 3);
    CHECK(marked(&bench, 2, 0, "a", CHANGES("-", "-")) == ERR_TXID_REUSED);
    CHECK(bench.apply.at.last_id == 3);
    bench_close(&bench);
}

TEST(a_put_does_not_overtake_the_write_that_it_names)
{
    struct bench bench;
    begin(&bench, 3);
    CHECK(marked(&bench, 2, 1, "", CHANGES("a")) == EFFECT_STALE);
    CHECK(marked(&bench, 1, 0, "", CHANGES("-")) == ERR_NONE);
    bench.lost = ERR_IO;
    const struct apply_source source = {.outcome = find_outcome, .owner = &bench};
    struct inheritance mark = {.has_after = true};
    struct effect effect = {0};
    kit_txid(1, mark.after);
    CHECK(apply_inheritance_check(&bench.apply, &(struct entry){0}, &mark, &source, &effect) ==
          ERR_IO);
    bench.lost = ERR_NONE;
    CHECK(marked(&bench, 2, 1, "", CHANGES("a")) == ERR_NONE);
    bench_close(&bench);
}

TEST(earlier_changes_of_the_same_put_count)
{
    struct bench bench;
    begin(&bench, 3);
    CHECK(plain(&bench, 1, CHANGES("a")) == ERR_NONE);
    CHECK(marked(&bench, 2, 0, "", CHANGES("b", "-", "cd", "-", "-")) == ERR_NONE);
    CHECK(marked(&bench, 3, 0, "c", CHANGES("-")) == EFFECT_STALE);
    CHECK(marked(&bench, 3, 0, "cd", CHANGES("-")) == ERR_NONE);
    bench_close(&bench);
}

TEST(limits_apply_to_what_the_client_sent)
{
    struct bench bench;
    const char *many[101] = {NULL};
    for (size_t i = 0; i < 100; i++)
        many[i] = "-";
    begin(&bench, 3);
    set(&bench, 98, "limits.tags", 1);
    set(&bench, 97, "limits.put_bytes", 1024);
    CHECK(marked(&bench, 1, 0, "abcdefghijklmnopqrstuvwxyz", many + 80) == ERR_NONE);
    CHECK(bench.effect.body.size > 1024);
    CHECK(marked(&bench, 2, 0, "", CHANGES("ab", "-")) == ERR_LIMIT);
    CHECK(marked(&bench, 3, 0, "", many) == ERR_LIMIT);
    bench_close(&bench);
}

TEST(below_feature_level_3_the_mark_is_an_unknown_field)
{
    struct bench bench;
    begin(&bench, 2);
    CHECK(marked(&bench, 1, 0, "", CHANGES("-")) == ERR_UNSUPPORTED);
    bench_close(&bench);
}

static enum err read_stored(void *owner, struct span key, struct key_version *version,
                            struct texts *tags)
{
    *version = (struct key_version){.id = 1};
    *tags = tags_of("s");
    return span_is(key, "damaged") ? ERR_IO : ERR_NONE;
}

TEST(the_list_has_recent_and_stored_keys)
{
    struct bench bench;
    SCOPED(bytes) keys = {0}, list = {0};
    SCOPED(key_tags) table = {0};
    struct texts tags;
    const struct apply_source source = {
        .outcome = find_outcome, .owner = &bench, .key = read_stored};
    begin(&bench, 3);
    CHECK(plain(&bench, 1, CHANGES("a", "bcd", "ef")) == ERR_NONE);
    wire_pack_text(&keys, SPAN_TEXT("k"));
    wire_pack_text(&keys, SPAN_TEXT("stored"));
    CHECK(apply_inheritance_list(&bench.apply, bytes_span(&keys), &source, &list) == ERR_NONE);
    CHECK(key_tags_load(&table, bytes_span(&list)) == ERR_NONE);
    CHECK(key_tags_find(&table, SPAN_TEXT("k"), &tags) && tags.count == 2);
    CHECK(span_is(tags.at[0], "e") && span_is(tags.at[1], "f"));
    CHECK(key_tags_find(&table, SPAN_TEXT("stored"), &tags) && span_is(tags.at[0], "s"));
    CHECK(key_tags_load(&table, SPAN(list.data, list.size - 1)) == ERR_BAD_MESSAGE);
    wire_pack_text(&keys, SPAN_TEXT("damaged"));
    CHECK(apply_inheritance_list(&bench.apply, bytes_span(&keys), &source, &list) == ERR_IO);
    bench_close(&bench);
}

TEST_MAIN()
