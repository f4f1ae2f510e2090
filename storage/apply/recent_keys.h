/* recent_keys.h - PURE: the newest change of each key that is applied and not yet in state.db.
 *
 * Conditions on keys (protocol/conditions.h) are decided by this and, for all other keys, by
 * state.db. There are two generations: when all of the older one is written, it is emptied and
 * takes the next keys. */
#ifndef STORAGE_APPLY_RECENT_KEYS_H
#define STORAGE_APPLY_RECENT_KEYS_H

#include "common/string_table.h"

struct recent_generation {
    struct string_table names;
    uint64_t *ids; /* newest change of each key, by the number of its name; 0: deleted */
    uint32_t capacity;
    uint64_t last_index; /* of the newest entry with a key in it */
};

/* Zeroed is empty. */
struct recent_keys {
    struct recent_generation generations[2]; /* the younger one first */
    uint64_t new_keys; /* counter of those that were in neither when they were added */
};

/* `key` is random, as for string_table.h. */
void recent_keys_open(struct recent_keys *recent, const uint8_t key[16]);
void recent_keys_close(struct recent_keys *recent);

/* `id` is the newest change of the key, made by the entry at `index`; 0: it was deleted. */
void recent_keys_add(struct recent_keys *recent, struct span key, uint64_t id, uint64_t index);

/* False: it is not here, so state.db has it, or nobody ever used it. */
bool recent_keys_find(const struct recent_keys *recent, struct span key, uint64_t *id);

/* state.db has all keys up to the entry at `index`. */
void recent_keys_written(struct recent_keys *recent, uint64_t index);

#endif
