/* apply_tags.h - PURE: the newest change of each tag, and when a tag is forgotten.
 *
 * Only tags that were used recently are in memory. The others are read from the source. */
#ifndef STORAGE_APPLY_APPLY_TAGS_H
#define STORAGE_APPLY_APPLY_TAGS_H

#include "storage/apply/apply.h"

/* Sets *id to the newest change with this tag, or to 0 if the tag is unused or forgotten. Returns
 * the errors of the source. */
MUST_USE enum err apply_tags_find(const struct apply *apply, const struct apply_source *source,
                                  struct span tag, uint64_t *id);

/* Records that the newest change has this tag. Sets *previous so that no change between *previous
 * and the newest change has the tag. Returns the errors of the source. */
MUST_USE enum err apply_tags_use(struct apply *apply, const struct apply_source *source,
                                 struct span tag, uint64_t *previous);

/* Advances at->tags after each entry. Times of trimmed changes are not kept, so the function
 * records how far the log is trimmed, waits for retention.tags_s, forgets the tags last used up to
 * that point, and starts again. */
void apply_tags_forget(struct apply_mark *at);

#endif
