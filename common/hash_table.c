#include "common/hash_table.h"

#include "common/clock.h"

#include <assert.h>

enum { BUCKETS_MIN = 64 }; /* must be a power of two */

static struct hash_link **bucket_of(const struct hash_table *table, uint64_t hash)
{
    return &table->buckets[hash & (table->bucket_count - 1)];
}

static void add_to_bucket(struct hash_table *table, struct hash_link *link)
{
    link->at = bucket_of(table, link->hash);
    link->chain = *link->at;
    if (link->chain != NULL)
        link->chain->at = &link->chain;
    *link->at = link;
}

static void grow(struct hash_table *table)
{
    bytes_free(table->buckets);
    table->bucket_count = table->bucket_count > 0 ? 2 * table->bucket_count : BUCKETS_MIN;
    table->buckets = bytes_zeroed(table->bucket_count, sizeof(struct hash_link *));
    for (struct hash_link *link = table->oldest; link != NULL; link = link->newer)
        add_to_bucket(table, link);
}

static void *find_in_chain(const struct hash_link *link, uint64_t hash, struct span key)
{
    while (link != NULL && (link->hash != hash || !span_equal(link->key, key)))
        link = link->chain;
    return link != NULL ? link->owner : NULL;
}

void hash_table_add(struct hash_table *table, struct hash_link *link, struct span key, void *owner)
{
    assert(link->owner == NULL);
    if (!table->has_key)
        random_fill(table->key, sizeof table->key);
    table->has_key = true;
    if (table->count++ == table->bucket_count)
        grow(table);
    *link = (struct hash_link){
        .hash = hash_keyed(table->key, key), .key = key, .owner = owner, .older = table->newest};
    *(table->newest != NULL ? &table->newest->newer : &table->oldest) = link;
    table->newest = link;
    add_to_bucket(table, link);
}

void hash_table_remove(struct hash_table *table, struct hash_link *link)
{
    assert(link->owner != NULL);
    link->owner = NULL;
    *link->at = link->chain;
    if (link->chain != NULL)
        link->chain->at = link->at;
    *(link->older != NULL ? &link->older->newer : &table->oldest) = link->newer;
    *(link->newer != NULL ? &link->newer->older : &table->newest) = link->older;
    if (--table->count > 0)
        return;
    bytes_free(table->buckets);
    table->buckets = NULL;
    table->bucket_count = 0;
}

void *hash_table_find(const struct hash_table *table, struct span key)
{
    if (table->count == 0)
        return NULL;
    uint64_t hash = hash_keyed(table->key, key);
    return find_in_chain(*bucket_of(table, hash), hash, key);
}

void *hash_table_find_next(const struct hash_link *link)
{
    return find_in_chain(link->chain, link->hash, link->key);
}

void *hash_table_oldest(const struct hash_table *table)
{
    return table->oldest != NULL ? table->oldest->owner : NULL;
}

void *hash_table_newer(const struct hash_link *link)
{
    return link->newer != NULL ? link->newer->owner : NULL;
}
