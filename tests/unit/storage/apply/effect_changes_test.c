/* An effect change by change, and parts that do not agree. */
#include "tests/kit/apply_kit.h"

#include "storage/apply/effect_changes.h"
#include "tests/kit/test.h"

static uint32_t count_changes(const struct effect *effect, enum err *end)
{
    struct effect_changes changes;
    uint32_t count = 0;
    effect_changes_begin(&changes, effect);
    while (effect_changes_next(&changes)) {
        CHECK(changes.id == effect->first_id + count);
        CHECK(changes.link.tag_count == changes.change.tags.count);
        count++;
    }
    *end = effect_changes_end(&changes);
    return count;
}

TEST(each_change_has_its_place)
{
    struct bench bench;
    enum err end;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 1, "tag", "one");
    CHECK(count_changes(&bench.effect, &end) == 1);
    CHECK(end == ERR_NONE);
    put(&bench, 2, 3, "tag", "three");
    struct effect_changes changes;
    effect_changes_begin(&changes, &bench.effect);
    for (uint64_t id = 2; id <= 4; id++) {
        CHECK(effect_changes_next(&changes));
        CHECK(changes.id == id);
        CHECK(changes.ts == bench.effect.ts);
        CHECK(load_u64(changes.link.previous) == id - 1);
        CHECK(effect_changes_end(&changes) == (id == 4 ? ERR_NONE : ERR_CORRUPT));
    }
    CHECK(memcmp(changes.link.hash, bench.apply.at.hash, HASH_SIZE) == 0);
    CHECK(!effect_changes_next(&changes));
    CHECK(effect_changes_end(&changes) == ERR_NONE);
    bench_close(&bench);
}

TEST(parts_that_do_not_agree_are_found)
{
    struct bench bench;
    enum err end;
    bench_open(&bench, 1);
    CHECK(run(&bench, kit_bootstrap(&bench.kit)) == ERR_NONE);
    put(&bench, 1, 3, "tag", "three");
    const struct effect whole = bench.effect;
    size_t link = whole.links.size / 3;
    struct effect odd = whole;
    odd.last_id++;
    CHECK(count_changes(&odd, &end) == 3);
    CHECK(end == ERR_CORRUPT);
    odd = whole;
    odd.links.size -= link; /* a change without its link */
    CHECK(count_changes(&odd, &end) == 2);
    CHECK(end == ERR_CORRUPT);
    odd = whole;
    odd.links.size--; /* cut short */
    CHECK(count_changes(&odd, &end) == 2);
    CHECK(end == ERR_CORRUPT);
    struct bytes more = {0};
    bytes_append_span(&more, whole.links);
    bytes_append(&more, whole.links.data, link); /* a link without its change */
    odd = whole;
    odd.links = bytes_span(&more);
    CHECK(count_changes(&odd, &end) == 3);
    CHECK(end == ERR_CORRUPT);
    bytes_close(&more);
    const uint64_t none[8] = {0};
    uint16_t tags = load_u16(whole.links.data + HASH_SIZE);
    for (uint32_t i = 0; i < 3; i++) /* the second of other tags */
        effect_link_append(&more, whole.links.data, none, i == 1 ? tags + 1 : tags,
                           (struct span){0});
    odd.links = bytes_span(&more);
    CHECK(count_changes(&odd, &end) == 1);
    CHECK(end == ERR_CORRUPT);
    bytes_close(&more);
    odd = whole;
    odd.body = SPAN("no body", 7);
    CHECK(count_changes(&odd, &end) == 0);
    CHECK(end == ERR_CORRUPT);
    bench_close(&bench);
}

TEST_MAIN()
