#include "storage/apply/apply_tags.h"

enum err apply_tags_find(const struct apply *apply, const struct apply_source *source,
                         struct span tag, uint64_t *id)
{
    struct key_version newest = {0};
    if (!recent_keys_find(&apply->tags, tag, &newest) && source->tag != NULL)
        TRY(source->tag(source->owner, tag, &newest.id));
    *id = newest.id > apply->at.tags.forgotten_id ? newest.id : 0;
    return ERR_NONE;
}

/* Tags that were last used at or before forgotten_id are no longer tracked, so a tag that seems new
 * may have been used up to that id. *previous is therefore at least forgotten_id, which lets a
 * client that follows the tag detect that it may have missed changes. */
enum err apply_tags_use(struct apply *apply, const struct apply_source *source, struct span tag,
                        uint64_t *previous)
{
    TRY(apply_tags_find(apply, source, tag, previous));
    *previous = max_u64(*previous, apply->at.tags.forgotten_id);
    recent_keys_add(&apply->tags, tag, (struct key_version){.id = apply->at.last_id}, NULL,
                    apply->at.index + 1);
    return ERR_NONE;
}

void apply_tags_forget(struct apply_mark *at)
{
    struct tag_retention *tags = &at->tags;
    if (at->settings.tags_s == 0)
        return;
    if (at->ts - tags->trimmed_ts >= at->settings.tags_s * TABLE_NS_PER_S)
        tags->forgotten_id = tags->trimmed_id;
    if (tags->forgotten_id == tags->trimmed_id) {
        tags->trimmed_id = at->first_id - 1;
        tags->trimmed_ts = at->ts;
    }
}
