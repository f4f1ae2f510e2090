/* segment_keys.h - the keys of the changes of one segment, in memory.
 *
 * A change is identified by its offset: its id minus the first id of the segment. When the segment
 * is sealed, key_section.h writes the keys into its .index file. */
#ifndef STORAGE_INDEX_SEGMENT_KEYS_H
#define STORAGE_INDEX_SEGMENT_KEYS_H

#include "common/string_table.h"
#include "protocol/log/key_filter.h"

/* A zeroed struct is empty. `names` assigns a number to each distinct key. */
struct segment_keys {
    struct string_table names;
    struct bytes newest; /* the newest offset of each key, as uint32_t */
    struct bytes uses;   /* for each offset, its key's number and that key's previous offset */
    /* For each fixed-size group of consecutive offsets, a Bloom filter of the prefixes of the
     * group's keys. */
    struct bytes paths;
    struct bytes ranges; /* for each group, the numbers of its lowest and its highest key */
};

void segment_keys_close(struct segment_keys *keys);

/* The offsets of one key must be added in rising order. An empty key is ignored. */
void segment_keys_add(struct segment_keys *keys, struct span key, uint32_t offset);

/* Appends the offsets of the changes to the key with this number, as uint32_t in rising order.
 * Offsets below `from` are skipped. */
void segment_keys_offsets(const struct segment_keys *keys, uint32_t number, uint32_t from,
                          struct bytes *offsets);

/* Like segment_keys_offsets(), but for all keys that match the filter. */
void segment_keys_find(const struct segment_keys *keys, struct key_filter filter, uint32_t from,
                       struct bytes *offsets);

/* Returns the numbers of all keys, in key order. The caller frees the array. */
uint32_t *segment_keys_sort(const struct segment_keys *keys);

#endif
