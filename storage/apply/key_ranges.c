#include "storage/apply/key_ranges.h"

/* ---- the ranges ------------------------------------------------------------------------------ */

/* Returns the slot of the range that contains the key. The first range starts at the empty key. */
static uint32_t slot_of(const struct key_ranges *ranges, struct span key)
{
    uint32_t low = 0, high = ranges->count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (span_compare(blob_span(ranges->at[middle].start), key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void insert(struct key_ranges *ranges, uint32_t slot, struct key_range range)
{
    if (ranges->count == ranges->capacity) {
        ranges->capacity = ranges->capacity > 0 ? 2 * ranges->capacity : 16;
        ranges->at = bytes_resize(ranges->at, ranges->capacity, sizeof *ranges->at);
    }
    memmove(ranges->at + slot + 1, ranges->at + slot, (ranges->count - slot) * sizeof *ranges->at);
    ranges->at[slot] = range;
    ranges->count++;
}

/* Makes a range start at `key`, splitting an existing range if necessary, and returns the slot of
 * the range that starts there. Either part of a split range may contain the newest change, so both
 * parts become inexact: their `newest` is only an upper bound. */
static uint32_t split_at(struct key_ranges *ranges, struct span key)
{
    uint32_t slot = slot_of(ranges, key);
    if (span_equal(blob_span(ranges->at[slot].start), key))
        return slot;
    ranges->at[slot].is_exact = false;
    insert(ranges, slot + 1, (struct key_range){blob_copy(key), ranges->at[slot].newest, false});
    return slot + 1;
}

/* Makes a range end after the keys with this prefix, and returns the slot after that range. */
static uint32_t split_after(struct key_ranges *ranges, struct span prefix)
{
    SCOPED(bytes) end = {0};
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == UINT8_MAX)
        prefix.size--;
    if (prefix.size == 0)
        return ranges->count;
    bytes_append_span(&end, prefix);
    end.data[end.size - 1]++;
    return split_at(ranges, bytes_span(&end));
}

static void merge_pairs(struct key_ranges *ranges)
{
    for (uint32_t slot = 0; slot < ranges->count; slot++) {
        struct key_range range = ranges->at[slot], *merged = &ranges->at[slot / 2];
        if (slot % 2 == 0) {
            *merged = range;
            continue;
        }
        blob_release(range.start);
        if (range.newest > merged->newest)
            *merged = (struct key_range){merged->start, range.newest, range.is_exact};
    }
    ranges->count = (ranges->count + 1) / 2;
}

/* ---- making ranges exact --------------------------------------------------------------------- */

static bool add_recent_key(void *ranges, struct span key, struct key_version version)
{
    key_ranges_add(ranges, key, version.id);
    return true;
}

/* Updates the ranges first..end - 1 from the recent keys, which are kept in memory (recent_keys.h).
 * Afterwards, each of these ranges is either exact or contains no recent key. */
static void read_recent_keys(struct key_ranges *ranges, const struct key_search *search,
                             uint32_t first, uint32_t end)
{
    uint64_t stored_id = recent_keys_stored_id(search->recent, search->last_id);
    bool is_lowered = false;
    for (struct key_range *range = ranges->at + first; range < ranges->at + end; range++) {
        if (!range->is_exact && range->newest > stored_id) {
            range->newest = stored_id;
            is_lowered = true;
        }
    }
    if (is_lowered)
        recent_keys_walk(search->recent, search->prefix, add_recent_key, ranges);
}

struct reading {
    struct key_ranges *ranges;
    uint32_t slot, key_count;
};

static bool add_stored_key(void *owner, struct span key, struct key_version version)
{
    struct reading *reading = owner;
    struct key_ranges *ranges = reading->ranges;
    uint32_t next = reading->slot + 1;
    if (next < ranges->count && span_compare(key, blob_span(ranges->at[next].start)) >= 0)
        return false;
    if (++reading->key_count % KEY_RANGES_STRIDE == 0)
        insert(ranges, ++reading->slot, (struct key_range){blob_copy(key), 0, true});
    ranges->at[reading->slot].newest = max_u64(ranges->at[reading->slot].newest, version.id);
    return true;
}

/* Reads the stored keys of the range in `slot`, and replaces the range by one or more exact ranges.
 * The range must contain no recent key. */
static enum err read_stored_keys(struct key_ranges *ranges, const struct key_search *search,
                                 uint32_t slot)
{
    struct reading reading = {.ranges = ranges, .slot = slot};
    ranges->at[slot].newest = 0;
    ranges->at[slot].is_exact = true;
    if (search->walk == NULL)
        return ERR_NONE;
    return search->walk(search->owner, blob_span(ranges->at[slot].start), add_stored_key, &reading);
}

/* Raises *newest to the highest exact id in the ranges first..end - 1. Returns true if no inexact
 * range has a higher bound. */
static bool take_exact(const struct key_ranges *ranges, uint32_t first, uint32_t end,
                       uint64_t *newest)
{
    uint64_t bound = 0, exact = *newest;
    for (const struct key_range *range = ranges->at + first; range < ranges->at + end; range++) {
        bound = max_u64(bound, range->newest);
        exact = max_u64(exact, range->is_exact ? range->newest : 0);
    }
    *newest = exact;
    return bound <= exact;
}

static enum err raise_to_newest(struct key_ranges *ranges, const struct key_search *search,
                                uint64_t *newest)
{
    uint32_t first = split_at(ranges, search->prefix), end = split_after(ranges, search->prefix);
    if (take_exact(ranges, first, end, newest))
        return ERR_NONE;
    read_recent_keys(ranges, search, first, end);
    if (take_exact(ranges, first, end, newest))
        return ERR_NONE;
    for (uint32_t slot = first, later = ranges->count - end; slot < ranges->count - later; slot++) {
        if (!ranges->at[slot].is_exact && ranges->at[slot].newest > *newest)
            TRY(read_stored_keys(ranges, search, slot));
        *newest = max_u64(*newest, ranges->at[slot].newest);
    }
    return ERR_NONE;
}

/* ---- public, in header order ----------------------------------------------------------------- */

void key_ranges_close(struct key_ranges *ranges)
{
    for (uint32_t slot = 0; slot < ranges->count; slot++)
        blob_release(ranges->at[slot].start);
    bytes_free(ranges->at);
    *ranges = (struct key_ranges){0};
}

void key_ranges_add(struct key_ranges *ranges, struct span key, uint64_t id)
{
    if (ranges->count == 0)
        return;
    struct key_range *range = &ranges->at[slot_of(ranges, key)];
    if (id >= range->newest)
        *range = (struct key_range){range->start, id, true};
}

enum err key_ranges_search(struct key_ranges *ranges, const struct key_search *search,
                           uint64_t *newest)
{
    uint64_t found = search->above;
    if (ranges->count == 0)
        insert(ranges, 0, (struct key_range){blob_copy(SPAN_TEXT("")), search->last_id, false});
    TRY(raise_to_newest(ranges, search, &found));
    while (ranges->count > KEY_RANGES_MAX)
        merge_pairs(ranges);
    *newest = found > search->above ? found : 0;
    return ERR_NONE;
}
