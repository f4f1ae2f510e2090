#include "storage/apply/apply_conditions.h"

#include "protocol/log/conditions.h"
#include "storage/apply/apply_tags.h"

_Static_assert((int)CONDITIONS_LEVEL_CURSORS == (int)SETTINGS_LEVEL_CONDITION_CURSORS,
               "both name one level");

/* ---- a key or a tag -------------------------------------------------------------------------- */

/* Sets *id to the newest change of the condition's key or tag, or to 0 if there is no such change
 * or the key is deleted. */
static enum err find_newest(const struct apply *apply, const struct apply_source *source,
                            const struct condition *condition, uint64_t *id)
{
    struct key_version newest = {0};
    if (condition->is_tag)
        return apply_tags_find(apply, source, condition->name, id);
    if (!recent_keys_find(&apply->keys, condition->name, &newest) && source->key != NULL)
        TRY(source->key(source->owner, condition->name, &newest, NULL));
    *id = newest.removed ? 0 : newest.id;
    return ERR_NONE;
}

/* ---- the limit on keys, below SETTINGS_LEVEL_LARGE_PREFIXES ---------------------------------- */

/* Counts the keys under a prefix. All nodes must get the same count, but they differ in which keys
 * are in memory, and in whether they still store forgotten deletions (deletions past their
 * retention; see deleted_keys.h). So the count must not depend on the order of the keys, and
 * excludes forgotten deletions. */
struct prefix_walk {
    const struct apply *apply;
    struct span prefix;
    uint32_t key_count; /* the total over all prefixes of the put */
};

static bool add_key(void *owner, struct span key, struct key_version version)
{
    struct prefix_walk *walk = owner;
    if (!apply_is_forgotten(&walk->apply->at, version))
        walk->key_count++;
    return walk->key_count <= CONDITIONS_PREFIX_KEYS_MAX;
}

static bool add_stored_key(void *owner, struct span key, struct key_version version)
{
    const struct prefix_walk *walk = owner;
    struct key_version newer;
    if (!span_starts_with(key, walk->prefix))
        return false;
    return recent_keys_find(&walk->apply->keys, key, &newer) || add_key(owner, key, version);
}

static enum err count_keys(const struct apply_source *source, struct span prefix,
                           struct prefix_walk *walk)
{
    walk->prefix = prefix;
    recent_keys_walk(&walk->apply->keys, prefix, add_key, walk);
    return source->walk != NULL ? source->walk(source->owner, prefix, add_stored_key, walk)
                                : ERR_NONE;
}

/* ---- a prefix -------------------------------------------------------------------------------- */

/* Returns true if a prefix condition must fail because its id is above the newest change. With such
 * an id, the condition would hold despite changes that the client cannot have seen. */
static bool is_above_head(const struct apply_mark *at, uint64_t id)
{
    return id > at->last_id && at->settings.feature_level >= SETTINGS_LEVEL_PREFIX_BOUND;
}

/* Finds the newest change under the condition's prefix. *id is exact only if the condition fails.
 * *id is never below forgotten_id, the id up to which deletions are forgotten, because a forgotten
 * deletion may have been under the prefix. */
static enum err find_newest_in_prefix(struct apply *apply, const struct apply_source *source,
                                      const struct condition *condition, uint64_t *id)
{
    uint64_t accepted_id = is_above_head(&apply->at, condition->id) ? 0 : condition->id;
    const struct key_search search = {.prefix = condition->name,
                                      .above = max_u64(accepted_id, apply->at.forgotten_id),
                                      .last_id = apply->at.last_id,
                                      .recent = &apply->keys,
                                      .walk = source->walk,
                                      .owner = source->owner};
    TRY(key_ranges_search(&apply->ranges, &search, id));
    *id = max_u64(*id, apply->at.forgotten_id);
    return ERR_NONE;
}

/* ---- the put --------------------------------------------------------------------------------- */

/* Returns true if the condition's id still refers to the change that the client has read. A restore
 * from a backup starts a new history, which reuses ids. Only the last restore is recorded, so an id
 * from before an earlier restore is not accepted. */
static bool is_in_history(const struct apply_mark *at, const struct condition *condition)
{
    return condition->history == 0 || condition->history == at->history ||
           (condition->history == at->parent && condition->id <= at->fork_id);
}

static enum err check_condition(struct apply *apply, const struct apply_source *source,
                                const struct condition *condition, struct prefix_walk *walk,
                                enum err *unmet, uint64_t *found)
{
    bool is_known = is_in_history(&apply->at, condition);
    if (!condition->is_prefix) {
        TRY(find_newest(apply, source, condition, found));
        *unmet = is_known && *found == condition->id ? ERR_NONE : ERR_PRECONDITION;
        return ERR_NONE;
    }
    if (!is_known) { /* `found` stays 0, so that no client tries again with a later id */
        *unmet = ERR_PRECONDITION;
        return ERR_NONE;
    }
    if (apply->at.settings.feature_level < SETTINGS_LEVEL_LARGE_PREFIXES)
        TRY(count_keys(source, condition->name, walk));
    if (walk->key_count > CONDITIONS_PREFIX_KEYS_MAX) {
        *unmet = ERR_LIMIT;
        return ERR_NONE;
    }
    TRY(find_newest_in_prefix(apply, source, condition, found));
    bool fails = *found > condition->id || is_above_head(&apply->at, condition->id);
    *unmet = fails ? ERR_PRECONDITION : ERR_NONE;
    return ERR_NONE;
}

enum err apply_conditions_check(struct apply *apply, const struct entry *entry,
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
        uint64_t found = 0;
        TRY(check_condition(apply, source, &condition, &prefixes, &effect->err, &found));
        if (effect->err == ERR_PRECONDITION || effect->err == ERR_LIMIT)
            effect->change_count = number;
        if (effect->err == ERR_PRECONDITION)
            effect->first_id = found;
    }
    return ERR_NONE;
}
