/* key_store.c - the keys in the storage of a node.
 *
 * Each node writes state.db, drops keys from the memory of apply, and removes the rows of forgotten
 * deletions at its own pace. None of that may change what apply decides. */
#include "tests/sim/world.h"

static void flush(struct key_store *store, const struct apply_mark *mark)
{
    for (uint32_t i = 0; i < SIM_KEYS; i++)
        if (store->applied[i].version.id > store->stored_id)
            store->stored[i] = store->applied[i];
    store->stored_index = mark->index;
    store->stored_id = mark->last_id;
    store->stored_forgotten_id = mark->forgotten_id;
}

static void remove_forgotten(struct key_store *store)
{
    for (uint32_t i = 0; i < SIM_KEYS; i++) {
        struct key_version version = store->stored[i].version;
        if (version.removed && version.id <= store->stored_forgotten_id)
            store->stored[i] = (struct sim_key){0};
    }
}

static void add_expiry(struct expiry_batch *batch, uint32_t number, const struct sim_key *key)
{
    struct change change = {.has_key = true, .key = sim_key_name(number)};
    sim_key_tags(key->tags, &change.tags);
    expiry_batch_add(batch, &change, key->version.id);
}

/* These keys precede b/0. */
static bool walk_ballast(const struct key_store *store, struct span from, key_visitor *visit,
                         void *visitor)
{
    for (uint32_t i = 0; i < store->ballast; i++) {
        const uint8_t name[] = {'b', '/', '-', (uint8_t)(i >> 8), (uint8_t)i};
        struct span key = SPAN(name, sizeof name);
        if (span_compare(key, from) >= 0 && !visit(visitor, key, (struct key_version){0}))
            return false;
    }
    return true;
}

/* ---- public, in header order ----------------------------------------------------------------- */

void key_store_open(struct world *world, struct key_store *store)
{
    static const uint64_t paces[] = {1, 3, 10, 50, 1000};
    if (world->key_percent == 0)
        return;
    *store = (struct key_store){.ballast = world->key_ballast};
    store->flush_one_in = paces[world_chance(world, COUNT_OF(paces))];
    store->remove_one_in = paces[world_chance(world, COUNT_OF(paces))];
}

void sim_keys_update(struct sim_key keys[SIM_KEYS], const struct effect *effect, bool with_ttl)
{
    struct change_walk walk;
    struct change change;
    if (!effect_has_changes(effect))
        return;
    change_walk_begin(&walk, effect->body);
    for (uint64_t id = effect->first_id; change_walk_next(&walk, &change) && change.has_key; id++) {
        struct sim_key *key = &keys[sim_key_number(change.key)];
        *key = (struct sim_key){.version = {id, change.removes},
                                .tags = sim_key_tag_bits(&change.tags)};
        if (with_ttl)
            key->expiry = expiry_of(&change, id, effect->ts);
    }
}

void key_store_load(const struct key_store *store, struct span key, struct key_version *version,
                    struct texts *tags)
{
    const struct sim_key *row = &store->stored[sim_key_number(key)];
    *version = row->version;
    if (tags != NULL)
        sim_key_tags(row->tags, tags);
}

void key_store_walk(const struct key_store *store, struct span from, key_visitor *visit,
                    void *visitor)
{
    for (uint32_t i = 0; i < SIM_KEYS; i++) {
        if (span_compare(sim_key_name(i), from) < 0)
            continue;
        if (span_is(sim_key_name(i), "b/0") && !walk_ballast(store, from, visit, visitor))
            return;
        if (store->stored[i].version.id != 0 &&
            !visit(visitor, sim_key_name(i), store->stored[i].version))
            return;
    }
}

void key_store_on_applied(struct world *world, uint32_t at, const struct effect *effect)
{
    struct store_model *storage = &world->nodes[at].store;
    struct apply *apply = &storage->apply_thread.apply;
    struct key_store *store = &storage->apply_thread.keys;
    if (world->key_percent == 0)
        return;
    sim_keys_update(store->applied, effect, true);
    applied_times_add(&storage->applied_times, clock_now(world, at), apply->at.last_id);
    if (world_chance(world, store->flush_one_in) == 0)
        flush(store, &apply->at);
    if (world_chance(world, 3) == 0)
        recent_keys_written(&apply->keys, store->stored_index);
    if (world_chance(world, store->remove_one_in) == 0)
        remove_forgotten(store);
    if (world_chance(world, 10 * store->flush_one_in) == 0)
        key_ranges_close(&apply->ranges); /* as a restart does */
}

/* Sometimes it is any id, at any feature level. Apply must ignore one that is not valid. */
uint64_t key_store_forgettable(struct world *world, uint32_t at)
{
    const struct apply_thread *thread = &world->nodes[at].store.apply_thread;
    const struct apply_mark *mark = &thread->apply.at;
    uint64_t id = 0;
    if (world->key_percent == 0)
        return 0;
    if (world_chance(world, 10) == 0)
        return world_chance(world, mark->last_id + 1);
    for (uint32_t i = 0; i < SIM_KEYS; i++) {
        struct key_version version = thread->keys.applied[i].version;
        if (version.removed && version.id < mark->first_id && world_chance(world, 2) == 0)
            id = max_u64(id, version.id);
    }
    return id > mark->forgotten_id && mark->settings.feature_level >= SETTINGS_LEVEL_KEYS ? id : 0;
}

uint64_t key_store_expire(struct world *world, uint32_t at, const struct message_may_cut *request,
                          struct expiry_batch *batch)
{
    const struct store_model *storage = &world->nodes[at].store;
    const struct expiry_clocks clocks = {.log_ts = max_u64(request->log_ts, request->ts),
                                         .now_ms = clock_now(world, at),
                                         .leading_ms = request->leading_ms,
                                         .applied = &storage->applied_times};
    const struct apply_mark *mark = &storage->apply_thread.apply.at;
    uint64_t again_ms = UINT64_MAX;
    if (mark->settings.feature_level < SETTINGS_LEVEL_KEYS || request->leading_ms == 0 ||
        mark->is_expiry_paused)
        return 0;
    for (uint32_t i = 0; i < SIM_KEYS; i++) {
        const struct sim_key *key = &storage->apply_thread.keys.applied[i];
        if (key->expiry.ttl_s == 0 || key->version.id < mark->ttl_from_id)
            continue;
        uint64_t left_ns = key->expiry.due_ts - min_u64(key->expiry.due_ts, clocks.log_ts);
        again_ms = min_u64(again_ms, max_u64(left_ns / 1000000, EXPIRY_STEP_MS));
        if (!expiry_is_due(&key->expiry, &clocks))
            continue;
        add_expiry(batch, i, key);
        if (world_chance(world, 100) < world->key_race_percent)
            key_puts_race(world, at, i);
    }
    expiry_batch_finish(batch);
    return again_ms != UINT64_MAX ? again_ms : 0;
}
