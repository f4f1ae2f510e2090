#include "storage/apply/apply_inheritance.h"

#include "protocol/log/key_tags.h"
#include "protocol/wire.h"

/* Finds the tags of the newest change of a key, even if that change is a deletion: it hides the
 * older ones from a reader who asks for the latest changes only. Each node removes a forgotten
 * deletion in its own time, so that one has no tags. */
static enum err find_tags(const struct apply *apply, const struct apply_source *source,
                          struct span key, struct texts *tags)
{
    struct key_version version = {0};
    tags->count = 0;
    if (recent_keys_find(&apply->keys, key, &version))
        recent_keys_find_tags(&apply->keys, key, tags);
    else if (source->key != NULL)
        TRY(source->key(source->owner, key, &version, tags));
    if (apply_is_forgotten(&apply->at, version))
        tags->count = 0;
    return ERR_NONE;
}

static bool has_tag(const struct texts *tags, struct span tag)
{
    for (uint32_t i = 0; i < tags->count; i++)
        if (span_equal(tags->at[i], tag))
            return true;
    return false;
}

/* `earlier` has the keys that the same put changes before this deletion. */
static enum err check_heir(const struct apply *apply, const struct apply_source *source,
                           const struct key_tags *earlier, const struct change *heir,
                           struct effect *effect)
{
    struct texts removed;
    if (!key_tags_find(earlier, heir->key, &removed))
        TRY(find_tags(apply, source, heir->key, &removed));
    for (uint32_t i = 0; i < removed.count; i++)
        if (!has_tag(&heir->tags, removed.at[i]))
            effect->err = EFFECT_STALE;
    return ERR_NONE;
}

static enum err check_changes(const struct apply *apply, struct span body,
                              const struct inheritance *inheritance,
                              const struct apply_source *source, struct effect *effect)
{
    SCOPED(key_tags) earlier = {0};
    struct change_walk walk;
    struct change change;
    key_tags_open(&earlier, apply->hash_key);
    change_walk_begin(&walk, body);
    for (uint32_t i = 0; effect->err == ERR_NONE && change_walk_next(&walk, &change); i++) {
        if (inheritance_has_heir(inheritance, i))
            TRY(check_heir(apply, source, &earlier, &change, effect));
        else if (change.tags.count > apply->limits.tags_max)
            effect->err = ERR_LIMIT;
        if (change.key.size > 0 && walk.left > 0)
            key_tags_set(&earlier, change.key, &change.tags);
    }
    return ERR_NONE;
}

struct change_limits apply_inheritance_limits(const struct apply *apply)
{
    struct change_limits limits = apply->limits;
    limits.inherited = true;
    limits.body_bytes_max = ENTRY_BODY_MAX;
    limits.tags_max = CHANGE_TAGS_MAX;
    return limits;
}

enum err apply_inheritance_check(const struct apply *apply, const struct entry *entry,
                                 const struct inheritance *inheritance,
                                 const struct apply_source *source, struct effect *effect)
{
    struct outcome before;
    enum err err = inheritance->has_after ? apply_find_outcome(apply, inheritance->after,
                                                               effect->scope, source, &before)
                                          : ERR_NONE;
    if (err == ERR_NOT_FOUND)
        effect->err = EFFECT_STALE;
    else if (err != ERR_NONE)
        return err;
    else if (inheritance->body_size > apply->limits.body_bytes_max)
        effect->err = ERR_LIMIT;
    else
        TRY(check_changes(apply, entry->body, inheritance, source, effect));
    if (effect->err == EFFECT_STALE)
        effect->first_id = inheritance->ticket;
    return ERR_NONE;
}

enum err apply_inheritance_list(const struct apply *apply, struct span keys,
                                const struct apply_source *source, struct bytes *list)
{
    struct wire_value key;
    struct texts tags;
    while (list->size <= ENTRY_BODY_MAX && wire_next(&keys, &key) && key.kind == WIRE_TEXT) {
        TRY(find_tags(apply, source, key.bytes, &tags));
        key_tags_encode(key.bytes, &tags, list);
    }
    return ERR_NONE;
}
