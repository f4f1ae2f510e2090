/* waiting_keys.h - prefetches the keys of the puts that wait to be applied.
 *
 * Apply reads a key to find its tags or its private mark, one after the other. If each read waits
 * for a disk that a large copy keeps busy, apply falls behind the writers. */
#ifndef STORAGE_STATE_WAITING_KEYS_H
#define STORAGE_STATE_WAITING_KEYS_H

#include "storage/apply/apply_queue.h"
#include "storage/state/state_source.h"

/* Both do nothing unless reads were slow a moment ago, and many keys wait that are not cached. */

/* Prefetches for the next entries up to `target`. Returns the last one to apply before the next
 * call. */
uint64_t waiting_keys_of_entries(struct state_source *source, const struct apply *apply,
                                 const struct apply_queue *queue, uint64_t target);

/* Prefetches `keys` of the request key_tags. */
void waiting_keys_of_lookup(struct state_source *source, const struct apply *apply,
                            struct span keys);

#endif
