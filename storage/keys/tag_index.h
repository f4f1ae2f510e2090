/* tag_index.h - a temporary index from tags to the changes of keys that have them.
 *
 * The index only proposes changes: the key may have a newer one, or the change may not match the
 * term. It never omits one that was added. All functions can return ERR_NOSPACE, ERR_IO or
 * ERR_CORRUPT, after which the index must be closed. */
#ifndef STORAGE_KEYS_TAG_INDEX_H
#define STORAGE_KEYS_TAG_INDEX_H

#include "common/hash.h"
#include "protocol/log/change.h"
#include "storage/file/store.h"

struct tag_index {
    struct store store;
    sqlite3_stmt *add, *find;
    uint8_t hash_key[HASH_KEY_SIZE];
};

/* Creates an empty index in an unlinked file, which briefly has the name `path`. */
MUST_USE enum err tag_index_open(struct tag_index *index, const char *path);
void tag_index_close(struct tag_index *index);

static inline bool tag_index_is_open(const struct tag_index *index)
{
    return index->store.db != NULL;
}

/* Does nothing for a deletion, or for a change without a key. */
MUST_USE enum err tag_index_add(struct tag_index *index, uint64_t id, const struct change *change);

/* Finds the first change after `since` that may match the term of a filter, and copies its key.
 * Sets *id to UINT64_MAX if there is none. */
MUST_USE enum err tag_index_find(struct tag_index *index, struct span term, uint64_t since,
                                 uint64_t *id, struct bytes *key);

#endif
