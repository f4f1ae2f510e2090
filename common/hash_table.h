/* hash_table.h - an intrusive hash table whose entries can be removed, and are kept in the order in
 * which they were added.
 *
 * Each table seeds its hash function randomly, so that clients cannot choose keys that collide. No
 * result depends on the seed. Several entries may have the same key. As in bytes.h, the process
 * exits if memory runs out. */
#ifndef COMMON_HASH_TABLE_H
#define COMMON_HASH_TABLE_H

#include "common/hash.h"

/* Embedded in each struct that is stored in a table. A zeroed link is not in any table. */
struct hash_link {
    /* `chain` is the next link in the bucket. `at` is the address of the pointer to this link. */
    struct hash_link *chain, **at;
    uint64_t hash;
    struct span key;
    void *owner; /* the struct that embeds this link; NULL while the link is in no table */
    struct hash_link *older, *newer;
};

/* A zeroed table is empty. An empty table holds no memory, so it need not be closed. */
struct hash_table {
    struct hash_link **buckets, *oldest, *newest;
    uint32_t count, bucket_count;
    uint8_t key[HASH_KEY_SIZE];
    bool has_key;
};

/* Adds `owner` as the newest entry. `link` and `key` are borrowed until the entry is removed. */
void hash_table_add(struct hash_table *table, struct hash_link *link, struct span key, void *owner);
void hash_table_remove(struct hash_table *table, struct hash_link *link);

/* Returns the owner of the newest entry with this key, or NULL. */
void *hash_table_find(const struct hash_table *table, struct span key);

/* Returns the owner of the next older entry that has the key of `link`, or NULL. */
void *hash_table_find_next(const struct hash_link *link);

/* These functions iterate over all entries from the oldest to the newest. Each returns the owner of
 * an entry, or NULL at the end. */
void *hash_table_oldest(const struct hash_table *table);
void *hash_table_newer(const struct hash_link *link);

#endif
