/* applied_item.h - the work item WORK_APPLIED, which the apply thread passes to the state thread
 * after each batch of log entries.
 *
 * It contains the results of applying the entries (their effects), the resulting struct apply_mark,
 * the tables that have changed, and the bootstrap and configuration entries. */
#ifndef STORAGE_APPLIED_ITEM_H
#define STORAGE_APPLIED_ITEM_H

#include "storage/log/work_item.h"
#include "storage/flush/state_buffer.h"

/* Returns a new item for the entries from `first` up to the last applied entry. The caller owns
 * it. */
struct work_item *applied_item_new(const struct apply *apply, uint64_t first, struct span configs,
                                   struct span consumers, struct blob *effects);

/* Adds the content of the item, except for its effects, to the buffer. Returns ERR_BAD_MESSAGE if a
 * table is corrupt. */
MUST_USE enum err applied_item_take(const struct work_item *item, struct state_buffer *buffer);

#endif
