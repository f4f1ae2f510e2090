/* recent_keys.h - PURE: the newest change of each key that is applied and not yet in state.db.
 *
 * Conditions on keys and the tags that deletions inherit are decided by this and, for all other
 * keys, by state.db. There are two generations: when all of the older one is written, it is emptied
 * and takes the next keys. Apply has a second table of this kind for the newest change of each tag.
 */
#ifndef STORAGE_APPLY_RECENT_KEYS_H
#define STORAGE_APPLY_RECENT_KEYS_H

#include "common/string_table.h"
#include "protocol/log/change.h"

/* The newest change of a key. */
struct key_version {
    uint64_t id; /* 0: the key has none */
    bool removed;
    bool is_private; /* a source sets it only if it is asked for the tags too */
};

/* Returns false to end a walk. */
typedef bool key_visitor(void *owner, struct span key, struct key_version version);

struct recent_key {
    struct key_version version;
    size_t tags_at;                    /* in `tags` of the generation */
    uint32_t tag_count, tags_capacity; /* the capacity is in bytes */
};

struct recent_generation {
    struct string_table names;
    struct recent_key *keys; /* by the number of the name */
    uint32_t capacity;
    struct bytes tags;   /* each after its size, which has two bytes */
    uint64_t first_id;   /* of the first change that was added */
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

/* Adds the newest change of the key, made by the entry at `index`. `tags` may be NULL. */
void recent_keys_add(struct recent_keys *recent, struct span key, struct key_version version,
                     const struct texts *tags, uint64_t index);

/* False: it is not here, so state.db has it, or nobody ever used it. */
bool recent_keys_find(const struct recent_keys *recent, struct span key,
                      struct key_version *version);

/* The same for the tags of that change, which are borrowed until a key is added. */
bool recent_keys_find_tags(const struct recent_keys *recent, struct span key, struct texts *tags);

/* Visits each key with this prefix once, in no particular order. */
void recent_keys_walk(const struct recent_keys *recent, struct span prefix, key_visitor *visit,
                      void *owner);

/* Returns an id such that all keys that have changed after it are here, and no others. */
uint64_t recent_keys_stored_id(const struct recent_keys *recent, uint64_t last_id);

/* state.db has all keys up to the entry at `index`. */
void recent_keys_written(struct recent_keys *recent, uint64_t index);

#endif
