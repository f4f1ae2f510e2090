/* key_checks.c - checks what apply decides about keys against a model that has all of them.
 *
 * The model sees each entry once, when the first node has applied it. That the other nodes decide
 * alike is checked by the digest in apply.c. */
#include "protocol/log/conditions.h"
#include "protocol/log/ttl.h"
#include "tests/sim/world.h"

/* The result that a put must have. */
struct verdict {
    enum err err;
    uint64_t current; /* with ERR_PRECONDITION: the id that was found */
};

static const char *const event_names[KEY_EVENT_COUNT] = {
    [KEY_PREFIX_HELD] = "prefix_held",
    [KEY_PREFIX_CHANGED] = "prefix_changed",
    [KEY_LEVEL_TOO_LOW] = "level_too_low",
    [KEY_TAGS_STALE] = "tags_stale",
    [KEY_OTHER_HISTORY] = "other_history",
    [KEY_FORGOTTEN] = "forgotten",
    [KEY_EXPIRED] = "expired",
    [KEY_RENEWED_IN_TIME] = "renewed_in_time",
};

static bool exists(const struct key_model *model, uint32_t number)
{
    struct key_version version = model->keys[number].version;
    return version.id > (version.removed ? model->forgotten_id : 0);
}

static bool is_expiry(const struct entry *entry)
{
    return (entry->flags & ENTRY_EXPIRY) != 0;
}

/* ---- conditions ------------------------------------------------------------------------------ */

static uint64_t needed_level(const struct change_terms *terms)
{
    struct conditions_walk walk;
    struct condition condition;
    uint64_t level = terms->feature_level;
    conditions_begin(&walk, terms->expect);
    while (conditions_next(&walk, &condition))
        if (condition.history != 0)
            level = max_u64(level, SETTINGS_LEVEL_CONDITION_CURSORS);
        else if (condition.is_prefix)
            level = max_u64(level, SETTINGS_LEVEL_KEYS);
    return level;
}

static struct verdict judge_key(const struct key_model *model, const struct condition *condition)
{
    struct key_version version = model->keys[sim_key_number(condition->name)].version;
    uint64_t current = version.removed ? 0 : version.id;
    return (struct verdict){current == condition->id ? ERR_NONE : ERR_PRECONDITION, current};
}

/* `key_count` is the sum over the prefixes of the put. */
static struct verdict judge_prefix(struct world *world, const struct condition *condition,
                                   uint64_t *key_count)
{
    struct key_model *model = &world->keys;
    uint64_t current = model->forgotten_id;
    *key_count += span_is(condition->name, "b/") ? world->key_ballast : 0;
    for (uint32_t i = 0; i < SIM_KEYS; i++) {
        if (!exists(model, i) || !span_starts_with(sim_key_name(i), condition->name))
            continue;
        current = max_u64(current, model->keys[i].version.id);
        ++*key_count;
    }
    bool is_large = *key_count > CONDITIONS_PREFIX_KEYS_MAX;
    if (is_large && model->feature_level < SETTINGS_LEVEL_LARGE_PREFIXES) {
        model->over_limit++;
        return (struct verdict){ERR_LIMIT, 0};
    }
    model->large_prefixes += is_large;
    model->events[current <= condition->id ? KEY_PREFIX_HELD : KEY_PREFIX_CHANGED]++;
    return (struct verdict){current <= condition->id ? ERR_NONE : ERR_PRECONDITION, current};
}

/* The simulator restores nothing, so any other history is that of another cluster. */
static struct verdict judge_condition(struct world *world, const struct condition *condition,
                                      uint64_t *key_count)
{
    struct key_model *model = &world->keys;
    if (condition->history == 0 || condition->history == model->history)
        return condition->is_prefix ? judge_prefix(world, condition, key_count)
                                    : judge_key(model, condition);
    model->events[KEY_OTHER_HISTORY]++;
    return (struct verdict){ERR_PRECONDITION,
                            condition->is_prefix ? 0 : judge_key(model, condition).current};
}

static struct verdict judge_conditions(struct world *world, struct span expect)
{
    struct verdict verdict = {ERR_NONE, 0};
    struct conditions_walk walk;
    struct condition condition;
    uint64_t key_count = 0;
    conditions_begin(&walk, expect);
    while (verdict.err == ERR_NONE && conditions_next(&walk, &condition))
        verdict = judge_condition(world, &condition, &key_count);
    return verdict;
}

/* ---- puts ------------------------------------------------------------------------------------ */

static bool lacks_tags(const struct key_model *model, const struct change *heir)
{
    uint32_t number = sim_key_number(heir->key);
    return exists(model, number) &&
           (model->keys[number].tags & ~sim_key_tag_bits(&heir->tags)) != 0;
}

static struct verdict judge_put(struct world *world, const struct entry *entry,
                                const struct change *first)
{
    struct key_model *model = &world->keys;
    const struct change_terms terms = change_body_terms(entry->body);
    if (model->feature_level < needed_level(&terms)) {
        model->events[KEY_LEVEL_TOO_LOW]++;
        return (struct verdict){ERR_UNSUPPORTED, 0};
    }
    if (terms.inherit.size > 0 && lacks_tags(model, first)) {
        model->events[KEY_TAGS_STALE]++;
        return (struct verdict){EFFECT_STALE, 0};
    }
    if (is_expiry(entry) && model->is_paused)
        return (struct verdict){ERR_ABORTED, 0};
    return judge_conditions(world, terms.expect);
}

static void check_put(struct world *world, const struct entry *entry, const struct effect *effect)
{
    struct change_walk walk;
    struct change first;
    change_walk_begin(&walk, entry->body);
    if (!change_walk_next(&walk, &first) || !first.has_key)
        return;
    struct verdict verdict = judge_put(world, entry, &first);
    if (effect->err != verdict.err ||
        (verdict.err == ERR_PRECONDITION && effect->first_id != verdict.current))
        world_violated(world, "G6: the put at index %llu gets %s (%llu) instead of %s (%llu)",
                       (unsigned long long)entry->index, err_name(effect->err),
                       (unsigned long long)effect->first_id, err_name(verdict.err),
                       (unsigned long long)verdict.current);
    world->keys.events[KEY_RENEWED_IN_TIME] += is_expiry(entry) && verdict.err == ERR_PRECONDITION;
}

/* ---- expiry ---------------------------------------------------------------------------------- */

/* A monotonic clock that runs too fast shortens the guarantee by its rate. */
static bool may_have_passed(const struct world *world, uint64_t since_ms, uint64_t ttl_s)
{
    uint64_t longest_ms = (world->now - since_ms) * max_u64(world->clock_fastest, 1000) / 1000 + 1;
    return longest_ms >= min_u64(ttl_s, TTL_GUARANTEED_S) * 1000;
}

/* Returns NULL if this deletion by the leader is correct. */
static const char *find_expiry_fault(const struct world *world, const struct entry *entry,
                                     const struct change *deletion)
{
    uint32_t number = sim_key_number(deletion->key);
    const struct sim_key *key = &world->keys.keys[number];
    const struct node *leader = &world->nodes[world->leaders[entry->term] - 1];
    if (key->expiry.ttl_s == 0)
        return "without a TTL";
    if (!may_have_passed(world, world->keys.applied_ms[number], key->expiry.ttl_s))
        return "too soon after its write";
    if (leader->term == entry->term &&
        !may_have_passed(world, leader->led_since, key->expiry.ttl_s))
        return "too soon after an election";
    bool is_deletion = deletion->removes && sim_key_tag_bits(&deletion->tags) == key->tags;
    return is_deletion ? NULL : "by a change that is not a deletion with its tags";
}

static void check_expiry(struct world *world, const struct entry *entry)
{
    struct change_walk walk;
    struct change deletion;
    change_walk_begin(&walk, entry->body);
    while (change_walk_next(&walk, &deletion)) {
        const char *fault = find_expiry_fault(world, entry, &deletion);
        if (fault != NULL)
            world_violated(world, "key %.*s expires at index %llu %s", (int)deletion.key.size,
                           (const char *)deletion.key.data, (unsigned long long)entry->index,
                           fault);
        world->keys.events[KEY_EXPIRED]++;
    }
}

/* ---- the model ------------------------------------------------------------------------------- */

static void take_write(struct world *world, const struct entry *entry, const struct effect *effect)
{
    struct key_model *model = &world->keys;
    bool has_level = model->feature_level >= SETTINGS_LEVEL_KEYS;
    if (entry->kind == ENTRY_DATA && !is_expiry(entry))
        model->is_paused = false;
    if (effect->err != ERR_NONE)
        return;
    if (entry->kind == ENTRY_IMPORT)
        model->is_paused = has_level;
    sim_keys_update(model->keys, effect, has_level);
    for (uint32_t i = 0; i < SIM_KEYS; i++)
        if (model->keys[i].version.id >= effect->first_id)
            model->applied_ms[i] = world->now;
}

static void take_forgotten_id(struct world *world, const struct apply_mark *mark)
{
    struct key_model *model = &world->keys;
    if (mark->forgotten_id == model->forgotten_id)
        return;
    if (mark->forgotten_id < model->forgotten_id || mark->forgotten_id >= mark->first_id ||
        model->feature_level < SETTINGS_LEVEL_KEYS)
        world_violated(
            world, "forgotten_id goes from %llu to %llu at level %llu, first_id %llu",
            (unsigned long long)model->forgotten_id, (unsigned long long)mark->forgotten_id,
            (unsigned long long)model->feature_level, (unsigned long long)mark->first_id);
    model->forgotten_id = mark->forgotten_id;
    model->events[KEY_FORGOTTEN]++;
}

/* Returns false for a repeated request, and for one that is too old to be considered. */
static bool is_first_attempt(const struct entry *entry, const struct effect *effect)
{
    return effect->index == entry->index && effect->err != ERR_OUTCOME_EXPIRED &&
           effect->err != ERR_TXID_REUSED;
}

/* ---- public, in header order ----------------------------------------------------------------- */

const char *key_event_name(enum key_event event)
{
    return event_names[event];
}

void key_checks_on_applied(struct world *world, uint32_t at, const struct entry *entry,
                           const struct effect *effect)
{
    const struct apply_mark *mark = &world->nodes[at].store.apply_thread.apply.at;
    if (world->key_percent == 0 || entry->index <= world->keys.index)
        return;
    if (entry_is_write(entry->kind) && is_first_attempt(entry, effect)) {
        if (entry->kind == ENTRY_DATA)
            check_put(world, entry, effect);
        if (is_expiry(entry) && effect->err == ERR_NONE)
            check_expiry(world, entry);
        take_write(world, entry, effect);
    }
    take_forgotten_id(world, mark);
    world->keys.index = entry->index;
    world->keys.history = mark->history;
    world->keys.feature_level = mark->settings.feature_level;
}

bool key_checks_has_ttl(const struct world *world)
{
    for (uint32_t i = 0; i < SIM_KEYS; i++)
        if (world->keys.keys[i].expiry.ttl_s > 0)
            return true;
    return false;
}
