#include "storage/apply/apply_conditions.h"

#include "protocol/log/conditions.h"

/* ---- a key or a tag -------------------------------------------------------------------------- */

/* Finds the id of the newest change; it is 0 if there is none, or if the key is deleted. */
static enum err find_newest(const struct apply *apply, const struct apply_source *source,
                            const struct condition *condition, uint64_t *id)
{
    struct key_version newest = {0};
    if (condition->is_tag) {
        uint32_t number = string_table_find(&apply->tags, condition->name);
        *id = number != STRING_TABLE_NONE ? apply->heads[number] : 0;
        return ERR_NONE;
    }
    if (!recent_keys_find(&apply->keys, condition->name, &newest) && source->key != NULL)
        TRY(source->key(source->owner, condition->name, &newest, NULL));
    *id = newest.removed ? 0 : newest.id;
    return ERR_NONE;
}

/* ---- a prefix -------------------------------------------------------------------------------- */

/* Nodes differ in which keys are in memory, and in which forgotten deletions still have a row. So
 * the result must not depend on the order of the keys, and forgotten deletions do not count. */
struct prefix_walk {
    const struct apply *apply;
    uint64_t newest;
    uint32_t key_count; /* of all prefixes of the put */
};

static bool add_key(void *owner, struct span key, struct key_version version)
{
    struct prefix_walk *walk = owner;
    if (!apply_is_forgotten(&walk->apply->at, version)) {
        walk->newest = max_u64(walk->newest, version.id);
        walk->key_count++;
    }
    return walk->key_count <= CONDITIONS_PREFIX_KEYS_MAX;
}

static bool add_stored_key(void *owner, struct span key, struct key_version version)
{
    const struct prefix_walk *walk = owner;
    struct key_version newer;
    return recent_keys_find(&walk->apply->keys, key, &newer) || add_key(owner, key, version);
}

/* A forgotten deletion may have been under the prefix, so `newest` is at least forgotten_id. */
static enum err walk_prefix(const struct apply_source *source, struct span prefix,
                            struct prefix_walk *walk)
{
    walk->newest = walk->apply->at.forgotten_id;
    recent_keys_walk(&walk->apply->keys, prefix, add_key, walk);
    return source->walk != NULL ? source->walk(source->owner, prefix, add_stored_key, walk)
                                : ERR_NONE;
}

/* ---- the put --------------------------------------------------------------------------------- */

/* An id above the head would accept changes that the client cannot have seen. */
static bool is_above_head(const struct apply_mark *at, uint64_t id)
{
    return id > at->last_id && at->settings.feature_level >= SETTINGS_LEVEL_PREFIX_BOUND;
}

static enum err check_condition(const struct apply_source *source,
                                const struct condition *condition, struct prefix_walk *walk,
                                enum err *unmet, uint64_t *found)
{
    if (!condition->is_prefix) {
        TRY(find_newest(walk->apply, source, condition, found));
        *unmet = *found == condition->id ? ERR_NONE : ERR_PRECONDITION;
        return ERR_NONE;
    }
    TRY(walk_prefix(source, condition->name, walk));
    *found = walk->newest;
    if (walk->key_count > CONDITIONS_PREFIX_KEYS_MAX)
        *unmet = ERR_LIMIT;
    else if (*found > condition->id || is_above_head(&walk->apply->at, condition->id))
        *unmet = ERR_PRECONDITION;
    else
        *unmet = ERR_NONE;
    return ERR_NONE;
}

enum err apply_conditions_check(const struct apply *apply, const struct entry *entry,
                                const struct apply_source *source, struct effect *effect)
{
    struct change_terms terms = change_body_terms(entry->body);
    struct prefix_walk prefixes = {.apply = apply};
    struct conditions_walk walk;
    struct condition condition;
    if (entry->deadline != terms.deadline) {
        effect->err = ERR_BAD_REQUEST;
        return ERR_NONE;
    }
    if (terms.deadline != 0 && entry->ts > terms.deadline)
        effect->err = ERR_ABORTED;
    conditions_begin(&walk, terms.expect);
    for (uint16_t number = 1; effect->err == ERR_NONE && conditions_next(&walk, &condition);
         number++) {
        uint64_t found;
        TRY(check_condition(source, &condition, &prefixes, &effect->err, &found));
        if (effect->err == ERR_PRECONDITION || effect->err == ERR_LIMIT)
            effect->change_count = number;
        if (effect->err == ERR_PRECONDITION)
            effect->first_id = found;
    }
    return ERR_NONE;
}
