/* apply.c - the real apply over the disk of a node: the same entries give the same state (I19). */
#include "protocol/log/entry.h"
#include "tests/sim/world.h"

static enum err find_outcome(void *owner, uint64_t index, struct outcome *out)
{
    struct apply_thread *thread = owner;
    const struct outcome *row = pending_outcomes_find(&thread->pending, index);
    if (row == NULL)
        return ERR_CORRUPT;
    *out = *row;
    return ERR_NONE;
}

static enum err load_key(void *owner, struct span key, struct key_version *version,
                         struct texts *tags)
{
    const struct apply_thread *thread = owner;
    key_store_load(&thread->keys, key, version, tags);
    return ERR_NONE;
}

static enum err walk_keys(void *owner, struct span from, key_visitor *visit, void *visitor)
{
    const struct apply_thread *thread = owner;
    key_store_walk(&thread->keys, from, visit, visitor);
    return ERR_NONE;
}

/* The key decides nothing but where a hash table puts things. */
static void open_apply(struct world *world, uint32_t at, struct apply_thread *thread)
{
    uint8_t key[HASH_KEY_SIZE];
    for (size_t i = 0; i < sizeof key; i += 8)
        save_u64(key + i, world->seed * 31 + at * 7 + world->now + i);
    apply_open(&thread->apply, key);
    key_store_open(world, &thread->keys);
    if (world->outcomes_max > 0)
        thread->apply.outcomes.max = (uint32_t)world->outcomes_max;
}

/* Everything of the state, and what the last entry was answered, in one number. */
static uint64_t digest(const struct apply *apply, const struct effect *effect)
{
    const struct apply_mark *at = &apply->at;
    uint8_t bytes[7 * 8 + HASH_SIZE];
    save_u64(bytes, at->index);
    save_u64(bytes + 8, at->ts);
    save_u64(bytes + 16, at->last_id);
    save_u64(bytes + 24, at->outcome_floor);
    save_u64(bytes + 32, at->change_ts);
    memcpy(bytes + 40, at->hash, HASH_SIZE);
    save_u64(bytes + 40 + HASH_SIZE, at->first_id);
    uint64_t tables = apply->tables.consumer_set.checksum;
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++)
        tables = hash_crc32c((uint32_t)tables, apply_tables_save(&apply->tables, table));
    save_u64(bytes + 48 + HASH_SIZE, tables);
    const uint64_t more[] = {at->forgotten_id,   at->ttl_from_id,  at->is_expiry_paused,
                             effect->err,        effect->first_id, effect->change_count,
                             at->erasure.index,  at->erasure.ts,   at->erasure.last_id,
                             at->boundary.index, at->boundary.ts};
    uint32_t start = hash_crc32c(7, SPAN(more, sizeof more));
    return (uint64_t)hash_crc32c(start, SPAN(bytes, sizeof bytes)) << 32 |
           hash_crc32c(1, SPAN(bytes, 40));
}

static void remember(struct apply_thread *thread, uint64_t index, struct span effects,
                     struct effect *effect)
{
    if (!effect_next(&effects, effect) || !effect_is_outcome(effect, index))
        return;
    struct outcome outcome = outcome_from_effect(effect);
    pending_outcomes_add(&thread->pending, &outcome);
}

void apply_advance(struct world *world, uint32_t at, uint64_t index, bool tell)
{
    struct apply_thread *thread = &world->nodes[at].store.apply_thread;
    const struct apply_source source = {find_outcome, thread, load_key, walk_keys, NULL};
    struct entry entry;
    struct effect effect = {0};
    struct span record = disk_record(&world->nodes[at].disk, index);
    uint64_t first_id = thread->apply.at.first_id;
    bytes_clear(&thread->effects);
    if (entry_decode(record, &entry) == ERR_NONE)
        validation_check(world, at, &entry);
    if (entry_decode(record, &entry) != ERR_NONE ||
        apply_entry(&thread->apply, &entry, &source, &thread->effects) != ERR_NONE) {
        world_violated(world, "node %u cannot apply index %llu", at, (unsigned long long)index);
        return;
    }
    remember(thread, index, bytes_span(&thread->effects), &effect);
    check_state(world, at, index, digest(&thread->apply, &effect));
    key_checks_on_applied(world, at, &entry, &effect);
    key_store_on_applied(world, at, &effect);
    erasures_on_applied(world, at);
    if (entry.kind == ENTRY_CUT)
        checkpoints_check_cut(world, at, &entry, first_id);
    if (thread->effects.size == 0)
        return;
    history_applied(world, at, index, &effect);
    if (tell)
        api_effect(world, at, &effect);
}

/* What state.db holds comes from the log, and the rest of the log is applied as it is committed.
 * Where it is as new as the disk it is not made again: that is most of the time. */
void apply_thread_open(struct world *world, uint32_t at)
{
    struct node *node = &world->nodes[at];
    struct store_model *store = &node->store;
    if (node->kept.apply.outcomes.max > 0) {
        store->apply_thread = node->kept;
        store->applied = node->disk.applied;
        node->kept = (struct apply_thread){0};
        applied_times_add(&store->applied_times, clock_now(world, at),
                          store->apply_thread.apply.at.last_id);
        return;
    }
    open_apply(world, at, &store->apply_thread);
    store->applied = 0;
    while (store->applied < node->disk.applied && world->violations == 0)
        apply_advance(world, at, ++store->applied, false);
}

void apply_crash(struct world *world, uint32_t at)
{
    struct node *node = &world->nodes[at];
    if (world->client_count == 0 || world_chance(world, 5) == 0) { /* a script draws nothing */
        apply_thread_close(&node->store.apply_thread);
        return;
    }
    node->disk.applied = node->store.applied;
    node->kept = node->store.apply_thread;
}

void apply_thread_close(struct apply_thread *thread)
{
    apply_close(&thread->apply);
    pending_outcomes_close(&thread->pending);
    bytes_close(&thread->effects);
    *thread = (struct apply_thread){0};
}

bool apply_outcome(struct world *world, uint32_t at, const uint8_t txid[16], struct effect *effect)
{
    struct store_model *store = &world->nodes[at].store;
    const struct apply_source source = {.outcome = find_outcome, .owner = &store->apply_thread};
    struct outcome outcome;
    if (!store->up ||
        apply_find_outcome(&store->apply_thread.apply, txid, 0, &source, &outcome) != ERR_NONE)
        return false;
    *effect = outcome_to_effect(&outcome);
    return true;
}
