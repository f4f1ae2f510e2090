#include "storage/apply/effect_changes.h"

void effect_changes_begin(struct effect_changes *changes, const struct effect *effect)
{
    changes->effect = effect;
    changes->id = effect->first_id - 1;
    changes->links = effect->links;
    changes->broken = false;
    change_walk_begin(&changes->walk, effect->body);
}

bool effect_changes_next(struct effect_changes *changes)
{
    if (!change_walk_next(&changes->walk, &changes->change))
        return false;
    changes->id++;
    changes->change.writer = change_writer(changes->effect->writer);
    changes->change.unchecked = changes->effect->unchecked;
    changes->ts = change_ts(&changes->change, changes->effect->ts);
    changes->broken = !effect_link_next(&changes->links, &changes->link) ||
                      changes->link.tag_count != changes->change.tags.count;
    return !changes->broken;
}

enum err effect_changes_end(const struct effect_changes *changes)
{
    bool ended = changes->id == changes->effect->last_id && changes->walk.left == 0 &&
                 changes->links.size == 0;
    return ended && !changes->broken ? ERR_NONE : ERR_CORRUPT;
}

bool effect_changes_is_body(const struct entry *entry)
{
    static const struct change_limits any = {
        .change_bytes_max = UINT32_MAX,
        .body_bytes_max = UINT32_MAX,
        .tags_max = CHANGE_TAGS_MAX,
        .tag_bytes_max = UINT32_MAX,
        .changes_max = CHANGES_MAX,
        .conditional = true,
        .inherited = true,
        .feature_level = UINT64_MAX,
    };
    enum change_form form = entry->kind == ENTRY_IMPORT ? CHANGE_IMPORT : CHANGE_PUT;
    uint32_t count;
    return entry_is_write(entry->kind) &&
           change_body_check(entry->body, form, &any, &count, NULL) == ERR_NONE && count > 0;
}
