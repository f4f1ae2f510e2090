/* key_puts.c - puts of keys: with TTLs, with conditions, and deletions that inherit their tags.
 *
 * A put is based on what one node has applied, which may be out of date. Puts are also sent that
 * the feature level of the cluster does not allow yet. */
#include "protocol/log/conditions.h"
#include "protocol/log/inheritance.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"
#include "tests/sim/world.h"

#include <stdio.h>

enum { TTL_MOST_S = 3, CHANGES_MOST = 2, CONDITIONS_MOST = 2, ID_LAG_MOST = 30 };
enum { RACE_MS = 40 }; /* enough for the validators to accept a put */

static const char *const names[SIM_KEYS] = {"a/0", "a/1", "a/2", "a/3", "ab/0", "ab/1",
                                            "b/0", "b/1", "b/2", "b/3", "c/0",  "c/1"};
static const char *const prefixes[] = {"a", "a/", "b/", "c/", "c/0", "none/"};
static const char *const tag_names[SIM_KEY_TAGS] = {"even", "odd"};

static void add_write(struct bytes *body, uint32_t number, uint32_t tags, uint64_t ttl_s)
{
    SCOPED(bytes) headers = {0};
    char seconds[24];
    if (ttl_s > 0) {
        snprintf(seconds, sizeof seconds, "%llu", (unsigned long long)ttl_s);
        wire_pack_map(&headers, 1);
        wire_pack_text(&headers, SPAN_TEXT(TTL_HEADER));
        wire_pack_text(&headers, SPAN_TEXT(seconds));
    }
    struct change change = {
        .has_key = true, .key = sim_key_name(number), .headers = bytes_span(&headers)};
    sim_key_tags(tags, &change.tags);
    change_body_add(body, &change);
}

static void add_deletion(struct bytes *body, uint32_t number, uint32_t tags)
{
    struct change change = {.has_key = true, .removes = true, .key = sim_key_name(number)};
    sim_key_tags(tags, &change.tags);
    change_body_add(body, &change);
}

static void add_random_change(struct world *world, struct bytes *body)
{
    uint32_t number = (uint32_t)world_chance(world, SIM_KEYS);
    uint32_t tags = (uint32_t)world_chance(world, 1 << SIM_KEY_TAGS);
    if (world_chance(world, 4) == 0)
        add_deletion(body, number, tags);
    else
        add_write(body, number, tags, world_chance(world, TTL_MOST_S + 1));
}

static void add_random_condition(struct world *world, const struct apply_thread *thread,
                                 struct bytes *expect)
{
    struct condition condition = {.is_prefix = world_chance(world, 4) > 0};
    uint64_t last_id = thread->apply.at.last_id;
    if (condition.is_prefix) {
        condition.name = SPAN_TEXT(prefixes[world_chance(world, COUNT_OF(prefixes))]);
        condition.id = last_id - world_chance(world, min_u64(last_id, ID_LAG_MOST) + 1);
    } else {
        uint32_t number = (uint32_t)world_chance(world, SIM_KEYS);
        struct key_version version = thread->keys.applied[number].version;
        condition.name = sim_key_name(number);
        condition.id = version.removed ? 0 : version.id;
    }
    if (world_chance(world, 8) == 0)
        condition.history = thread->apply.at.history ^ (world_chance(world, 4) == 0 ? 2 : 0);
    conditions_encode(expect, &condition);
}

static uint32_t make_put(struct world *world, const struct apply_thread *thread, struct bytes *body)
{
    SCOPED(bytes) expect = {0};
    uint32_t conditions = (uint32_t)world_chance(world, CONDITIONS_MOST + 1);
    uint32_t changes = 1 + (uint32_t)world_chance(world, CHANGES_MOST);
    if (conditions > 0)
        conditions_encode_begin(&expect, conditions);
    for (uint32_t i = 0; i < conditions; i++)
        add_random_condition(world, thread, &expect);
    const struct change_terms terms = {.expect = bytes_span(&expect),
                                       .feature_level =
                                           world_chance(world, 2) * SETTINGS_LEVEL_KEYS};
    change_body_begin_on(body, &terms, changes);
    for (uint32_t i = 0; i < changes; i++)
        add_random_change(world, body);
    return changes;
}

/* As api/write/deletions.c; it has the tags of the key, or else none, which is often stale. */
static void make_heir(struct world *world, const struct apply_thread *thread, struct bytes *body)
{
    SCOPED(bytes) mark = {0};
    uint32_t number = (uint32_t)world_chance(world, SIM_KEYS);
    struct inheritance inheritance = {.body_hash = 1, .body_size = 1, .ticket = 1};
    inheritance_add_heir(&inheritance, 0);
    inheritance_encode(&inheritance, 1, &mark);
    change_body_begin_on(body, &(struct change_terms){.inherit = bytes_span(&mark)}, 1);
    add_deletion(body, number, world_chance(world, 2) ? thread->keys.applied[number].tags : 0);
}

/* It takes effect only if no other change precedes it. */
static void propose_import(struct world *world, uint32_t at)
{
    SCOPED(bytes) body = {0};
    const struct apply_mark *mark = &world->nodes[at].store.apply_thread.apply.at;
    uint8_t hash[HASH_SIZE];
    struct change change = {.has_key = true,
                            .key = sim_key_name((uint32_t)world_chance(world, SIM_KEYS)),
                            .id = mark->last_id + 1,
                            .ts = mark->ts};
    change_hash(mark->hash, change.id, change.ts, &change, hash);
    change.hash = SPAN(hash, sizeof hash);
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    node_propose_entry(
        world, at,
        (struct entry){.kind = ENTRY_IMPORT, .change_count = 1, .body = bytes_span(&body)});
}

/* ---- public, in header order ----------------------------------------------------------------- */

struct span sim_key_name(uint32_t number)
{
    return SPAN_TEXT(names[number]);
}

uint32_t sim_key_number(struct span name)
{
    uint32_t number = 0;
    while (number < SIM_KEYS && !span_is(name, names[number]))
        number++;
    return number;
}

void sim_key_tags(uint32_t bits, struct texts *tags)
{
    tags->count = 0;
    for (uint32_t i = 0; i < SIM_KEY_TAGS; i++)
        if ((bits & 1u << i) != 0)
            tags->at[tags->count++] = SPAN_TEXT(tag_names[i]);
}

uint32_t sim_key_tag_bits(const struct texts *tags)
{
    uint32_t bits = 0;
    for (uint32_t i = 0; i < tags->count; i++)
        for (uint32_t bit = 0; bit < SIM_KEY_TAGS; bit++)
            bits |= (uint32_t)span_is(tags->at[i], tag_names[bit]) << bit;
    return bits;
}

void key_puts_step(struct world *world, uint32_t at)
{
    SCOPED(bytes) body = {0};
    const struct apply_thread *thread = &world->nodes[at].store.apply_thread;
    const struct apply_mark *mark = &thread->apply.at;
    struct entry entry = {.kind = ENTRY_DATA, .change_count = 1};
    uint64_t choice = world_chance(world, 12);
    if (!thread->apply.limits.conditional)
        return;
    if (choice == 0) {
        propose_import(world, at);
        return;
    }
    if (choice <= 2 && mark->settings.feature_level >= SETTINGS_LEVEL_INHERITANCE)
        make_heir(world, thread, &body);
    else
        entry.change_count = make_put(world, thread, &body);
    entry.body = bytes_span(&body);
    node_propose_entry(world, at, entry);
}

void key_puts_race(struct world *world, uint32_t at, uint32_t number)
{
    struct store_model *store = &world->nodes[at].store;
    store->replied_until = max_u64(store->replied_until, world->now + RACE_MS);
    if (world_chance(world, 3) == 0)
        propose_import(world, at);
    else
        key_puts_write(world, at, number, 1 + world_chance(world, TTL_MOST_S));
}

void key_puts_write(struct world *world, uint32_t at, uint32_t number, uint64_t ttl_s)
{
    SCOPED(bytes) body = {0};
    change_body_begin(&body, 1);
    add_write(&body, number, 0, ttl_s);
    node_propose_entry(
        world, at,
        (struct entry){.kind = ENTRY_DATA, .change_count = 1, .body = bytes_span(&body)});
}
