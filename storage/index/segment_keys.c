#include "storage/index/segment_keys.h"

#include "common/clock.h"
#include "common/worker.h"

#include <endian.h>
#include <stdlib.h>

enum { NONE = UINT32_MAX, YIELD_COMPARISONS = 1 << 14 };

/* Consecutive offsets are divided into groups, so that a prefix search can skip whole groups. A
 * group's Bloom filter holds the first byte and the slash-terminated prefixes ("paths") of its
 * keys. The search skips a group if the filter lacks the first byte or any path of the wanted
 * prefix. It also skips a group whose keys all sort before or after the prefix. This second test
 * speeds up the search for one file in a published directory. */
enum { GROUP_OFFSETS = 256, GROUP_BITS = 512, PATH_BYTES_MAX = 64 };

struct path_filter {
    uint64_t words[GROUP_BITS / 64];
};

struct key_range {
    uint32_t lowest, highest;
};

struct key_use {
    uint32_t number, previous;
};

static struct key_use *uses_of(const struct segment_keys *keys)
{
    return (struct key_use *)(void *)keys->uses.data;
}

static uint32_t *newest_of(const struct segment_keys *keys)
{
    return (uint32_t *)(void *)keys->newest.data;
}

/* Grows the array to `size` bytes, and fills the new part with NONE. */
static void extend(struct bytes *array, size_t size)
{
    if (size <= array->size)
        return;
    memset(bytes_reserve(array, size - array->size), 0xff, size - array->size);
    array->size = size;
}

static struct path_filter paths_of(struct span key)
{
    struct path_filter filter = {0};
    uint32_t hash = 0;
    for (size_t i = 0; i < key.size && i < PATH_BYTES_MAX; i++) {
        hash = (hash + key.data[i]) * 2654435761u;
        uint32_t bit = (hash >> 16) % GROUP_BITS;
        if (i == 0 || key.data[i] == '/')
            filter.words[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    return filter;
}

/* Returns the Bloom filter of the group that contains `offset`. Its bits are stored inverted,
 * because extend() fills with ones. */
static struct path_filter *missing_paths(const struct segment_keys *keys, uint32_t offset)
{
    return (struct path_filter *)(void *)keys->paths.data + offset / GROUP_OFFSETS;
}

static void add_paths(struct segment_keys *keys, struct span key, uint32_t offset)
{
    const struct path_filter added = paths_of(key);
    extend(&keys->paths, ((size_t)offset / GROUP_OFFSETS + 1) * sizeof added);
    for (size_t i = 0; i < COUNT_OF(added.words); i++)
        missing_paths(keys, offset)->words[i] &= ~added.words[i];
}

static bool lacks_paths(const struct segment_keys *keys, uint32_t offset,
                        const struct path_filter *wanted)
{
    uint64_t missing = 0;
    for (size_t i = 0; i < COUNT_OF(wanted->words); i++)
        missing |= missing_paths(keys, offset)->words[i] & wanted->words[i];
    return missing != 0;
}

static struct key_range *range_of(const struct segment_keys *keys, uint32_t offset)
{
    return (struct key_range *)(void *)keys->ranges.data + offset / GROUP_OFFSETS;
}

static void widen_range(struct segment_keys *keys, struct span key, uint32_t number,
                        uint32_t offset)
{
    extend(&keys->ranges, ((size_t)offset / GROUP_OFFSETS + 1) * sizeof(struct key_range));
    struct key_range *range = range_of(keys, offset);
    if (range->lowest == NONE)
        *range = (struct key_range){number, number};
    else if (span_compare(key, string_table_text(&keys->names, range->highest)) > 0)
        range->highest = number;
    else if (span_compare(key, string_table_text(&keys->names, range->lowest)) < 0)
        range->lowest = number;
}

static bool is_outside_range(const struct segment_keys *keys, uint32_t offset, struct span prefix)
{
    const struct key_range *range = range_of(keys, offset);
    if (range->lowest == NONE)
        return true;
    struct span lowest = string_table_text(&keys->names, range->lowest);
    lowest.size = min_u64(lowest.size, prefix.size);
    return span_compare(lowest, prefix) > 0 ||
           span_compare(string_table_text(&keys->names, range->highest), prefix) < 0;
}

/* ---- sorting --------------------------------------------------------------------------------- */

/* A key to be sorted. `head` holds the key's first eight bytes after the prefix that all keys
 * share, so that most comparisons need not read the keys themselves. */
struct sort_item {
    uint64_t head;
    uint32_t number;
};

struct sorting {
    const struct string_table *names;
    uint64_t comparisons;
};

static size_t shared_prefix_size(const struct string_table *names)
{
    struct span prefix = names->count > 0 ? string_table_text(names, 0) : (struct span){0};
    for (uint32_t number = 1; number < names->count; number++)
        while (!span_starts_with(string_table_text(names, number), prefix))
            prefix.size--;
    return prefix.size;
}

static uint64_t head_of(struct span name, size_t shared)
{
    uint64_t head = 0;
    memcpy(&head, name.data + shared, min_u64(name.size - shared, sizeof head));
    return be64toh(head);
}

static int compare_items(const void *one, const void *other, void *owner)
{
    const struct sort_item *a = one, *b = other;
    struct sorting *sorting = owner;
    if (++sorting->comparisons % YIELD_COMPARISONS == 0)
        worker_yield(); /* a segment can have millions of keys */
    if (a->head != b->head)
        return a->head < b->head ? -1 : 1;
    return span_compare(string_table_text(sorting->names, a->number),
                        string_table_text(sorting->names, b->number));
}

/* ---- public, in header order ----------------------------------------------------------------- */

void segment_keys_close(struct segment_keys *keys)
{
    string_table_close(&keys->names);
    bytes_close(&keys->newest);
    bytes_close(&keys->uses);
    bytes_close(&keys->paths);
    bytes_close(&keys->ranges);
}

void segment_keys_add(struct segment_keys *keys, struct span key, uint32_t offset)
{
    if (key.size == 0)
        return;
    if (keys->names.count == 0)
        random_fill(keys->names.key, sizeof keys->names.key);
    uint32_t number = string_table_add(&keys->names, key);
    extend(&keys->newest, ((size_t)number + 1) * sizeof(uint32_t));
    extend(&keys->uses, ((size_t)offset + 1) * sizeof(struct key_use));
    uses_of(keys)[offset] = (struct key_use){number, newest_of(keys)[number]};
    newest_of(keys)[number] = offset;
    add_paths(keys, key, offset);
    widen_range(keys, key, number, offset);
}

void segment_keys_offsets(const struct segment_keys *keys, uint32_t number, uint32_t from,
                          struct bytes *offsets)
{
    const struct key_use *uses = uses_of(keys);
    uint32_t newest = newest_of(keys)[number];
    size_t end = offsets->size;
    for (uint32_t at = newest; at != NONE && at >= from; at = uses[at].previous)
        end += sizeof at;
    extend(offsets, end);
    for (uint32_t at = newest; at != NONE && at >= from; at = uses[at].previous) {
        end -= sizeof at;
        memcpy(offsets->data + end, &at, sizeof at);
    }
}

void segment_keys_find(const struct segment_keys *keys, struct key_filter filter, uint32_t from,
                       struct bytes *offsets)
{
    if (!filter.is_prefix) {
        uint32_t number = string_table_find(&keys->names, filter.text);
        if (number != STRING_TABLE_NONE)
            segment_keys_offsets(keys, number, from, offsets);
        return;
    }
    const struct key_use *uses = uses_of(keys);
    const struct path_filter wanted = paths_of(filter.text);
    for (uint32_t at = from; at < keys->uses.size / sizeof *uses; at++) {
        if (at % GROUP_OFFSETS == 0 &&
            (lacks_paths(keys, at, &wanted) || is_outside_range(keys, at, filter.text)))
            at += GROUP_OFFSETS - 1;
        else if (uses[at].number != NONE &&
                 key_filter_matches(filter, string_table_text(&keys->names, uses[at].number)))
            bytes_append(offsets, &at, sizeof at);
    }
}

uint32_t *segment_keys_sort(const struct segment_keys *keys)
{
    struct sorting sorting = {.names = &keys->names};
    uint32_t count = keys->names.count;
    size_t shared = shared_prefix_size(&keys->names);
    struct sort_item *items = bytes_zeroed(count + 1, sizeof *items);
    for (uint32_t number = 0; number < count; number++)
        items[number] =
            (struct sort_item){head_of(string_table_text(&keys->names, number), shared), number};
    qsort_r(items, count, sizeof *items, compare_items, &sorting);
    uint32_t *numbers = bytes_zeroed(count + 1, sizeof *numbers);
    for (uint32_t rank = 0; rank < count; rank++)
        numbers[rank] = items[rank].number;
    bytes_free(items);
    return numbers;
}
