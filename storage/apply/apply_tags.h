/* apply_tags.h - PURE: tracks the newest change of each tag, and decides when an unused tag is
 * forgotten, that is, treated as if it had never been used.
 *
 * Only tags that were used recently are in memory. The others are read through struct
 * apply_source. */
#ifndef STORAGE_APPLY_APPLY_TAGS_H
#define STORAGE_APPLY_APPLY_TAGS_H

#include "storage/apply/apply.h"

/* Sets *id to the newest change with this tag, or to 0 if the tag is unused or forgotten. Returns
 * the errors of the source. */
MUST_USE enum err apply_tags_find(const struct apply *apply, const struct apply_source *source,
                                  struct span tag, uint64_t *id);

/* Records that the change being applied has this tag. Sets *previous to the id of the previous
 * change with the tag, or to an upper bound for that id if the tag may have been forgotten. Returns
 * the errors of the source. */
MUST_USE enum err apply_tags_use(struct apply *apply, const struct apply_source *source,
                                 struct span tag, uint64_t *previous);

/* Advances the id up to which tags are forgotten (at->tags). Called after each entry. The times of
 * trimmed changes are not kept, so the function works in cycles. It first records the id up to
 * which the log is trimmed. After retention.tags_s, it forgets the tags that were last used at or
 * before that id, and begins the next cycle. */
void apply_tags_forget(struct apply_mark *at);

#endif
