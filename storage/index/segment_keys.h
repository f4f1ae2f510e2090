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
    struct bytes newest; /* the last offset of each name, as uint32_t */
    struct bytes uses;   /* for each offset, its name and the previous offset of that name */
    struct bytes paths;  /* for each group of offsets, a Bloom filter of the paths of its keys */
    struct bytes ranges; /* for each group, the numbers of its lowest and its highest key */
};

void segment_keys_close(struct segment_keys *keys);

/* The offsets of one key must be added in rising order. An empty key is ignored. */
void segment_keys_add(struct segment_keys *keys, struct span key, uint32_t offset);

/* Appends the offsets of the name with this number, as uint32_t in rising order, from `from` on. */
void segment_keys_offsets(const struct segment_keys *keys, uint32_t number, uint32_t from,
                          struct bytes *offsets);

/* Like segment_keys_offsets(), but for all keys that match the filter. */
void segment_keys_find(const struct segment_keys *keys, struct key_filter filter, uint32_t from,
                       struct bytes *offsets);

/* Returns the numbers of the names, sorted by their bytes. The caller frees them. */
uint32_t *segment_keys_sort(const struct segment_keys *keys);

#endif
