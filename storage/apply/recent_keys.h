/* recent_keys.h - PURE: the newest change of each key that is applied and not yet in state.db.
 *
 * To check a condition on a key, or to find the tags that a deletion inherits, the key is looked up
 * in this table first, and then in state.db. The table has two parts, called generations, and keys
 * are added to the younger generation. Once all keys of the older generation are in state.db, that
 * generation is emptied and becomes the younger one. struct apply has a second table of this kind
 * for the newest change of each tag. */
#ifndef STORAGE_APPLY_RECENT_KEYS_H
#define STORAGE_APPLY_RECENT_KEYS_H

#include "common/string_table.h"
#include "protocol/log/change.h"

/* The newest change of a key. */
struct key_version {
    uint64_t id; /* 0 if the key has no change */
    bool removed;
    /* True if the value is marked as private. A lookup through struct apply_source sets this member
     * only if the caller also asks for the tags. */
    bool is_private;
};

/* Called for each key of an iteration. Returns false to stop the iteration. */
typedef bool key_visitor(void *owner, struct span key, struct key_version version);

struct recent_key {
    struct key_version version;
    size_t tags_at;                    /* an offset into the generation's `tags` */
    uint32_t tag_count, tags_capacity; /* the capacity is in bytes */
};

struct recent_generation {
    struct string_table names;
    struct recent_key *keys; /* indexed by the key's number in `names` */
    uint32_t capacity;
    struct bytes tags;   /* each tag is preceded by its size in two bytes */
    uint64_t first_id;   /* the id of the first change that was added */
    uint64_t last_index; /* the log index of the newest entry that added a key */
};

/* A zeroed struct is empty. */
struct recent_keys {
    struct recent_generation generations[2]; /* the younger one first */
    uint64_t new_keys; /* counts the added keys that were in neither generation */
};

/* `key` is the random hash key for the string tables (string_table.h). */
void recent_keys_open(struct recent_keys *recent, const uint8_t key[16]);
void recent_keys_close(struct recent_keys *recent);

/* Adds the newest change of the key, made by the entry at `index`. `tags` may be NULL. */
void recent_keys_add(struct recent_keys *recent, struct span key, struct key_version version,
                     const struct texts *tags, uint64_t index);

/* Finds the newest change of a key. Returns false if the key is not in this table, which means that
 * the key is in state.db or was never written. */
bool recent_keys_find(const struct recent_keys *recent, struct span key,
                      struct key_version *version);

/* Like recent_keys_find(), but returns the tags of the change. They are borrowed until a key is
 * added. */
bool recent_keys_find_tags(const struct recent_keys *recent, struct span key, struct texts *tags);

/* Visits each key with this prefix once, in no particular order. */
void recent_keys_walk(const struct recent_keys *recent, struct span prefix, key_visitor *visit,
                      void *owner);

/* Returns the change id after which this table begins: a key is in the table if and only if it has
 * changed after that id. */
uint64_t recent_keys_stored_id(const struct recent_keys *recent, uint64_t last_id);

/* Tells the table that state.db has all keys up to the entry at `index`. */
void recent_keys_written(struct recent_keys *recent, uint64_t index);

#endif
