#include "storage/index/index_lookup.h"

#include "protocol/log/filter.h"

#include <stdlib.h>

enum err index_lookup_find(const struct index_lookup *lookup, uint64_t id, uint64_t *log_index,
                           uint32_t *ordinal)
{
    if (lookup->file != NULL)
        return index_reader_find(lookup->file, id, log_index, ordinal);
    return segment_index_find(lookup->memory, id, log_index, ordinal) ? ERR_NONE : ERR_CORRUPT;
}

bool index_lookup_guess(const struct index_lookup *lookup, uint64_t id, uint64_t *log_index)
{
    return lookup->file != NULL && index_reader_guess(lookup->file, id, log_index);
}

enum err index_lookup_hash(const struct index_lookup *lookup, uint64_t id, uint8_t hash[HASH_SIZE])
{
    if (lookup->file != NULL)
        return index_reader_hash(lookup->file, id, hash);
    const uint8_t *at = segment_index_hash(lookup->memory, id);
    if (at == NULL)
        return ERR_CORRUPT;
    memcpy(hash, at, HASH_SIZE);
    return ERR_NONE;
}

static int compare(const void *a, const void *b)
{
    uint32_t left, right;
    memcpy(&left, a, sizeof left);
    memcpy(&right, b, sizeof right);
    return left < right ? -1 : left > right;
}

/* Sorts the ids, and keeps one of each: a change may have several tags below the prefix. */
static void sort_ids(struct index_lookup_ids *ids)
{
    uint32_t *offsets = (uint32_t *)(void *)ids->own.data, count = 0;
    size_t found = ids->own.size / sizeof *offsets;
    if (found > 1)
        qsort(offsets, found, sizeof *offsets, compare);
    for (size_t i = 0; i < found; i++)
        if (count == 0 || offsets[count - 1] != offsets[i])
            offsets[count++] = offsets[i];
    ids->offsets = offsets;
    ids->count = count;
}

static bool is_below(const struct segment_index *index, uint32_t number, struct span prefix)
{
    struct span tag = string_table_text(&index->tags, number);
    return tag.size >= prefix.size && memcmp(tag.data, prefix.data, prefix.size) == 0;
}

/* Reads the tags of the changes from `from` on, or all tags of the segment if those are fewer. */
static void find_prefix_in_memory(const struct segment_index *index, struct span prefix,
                                  uint32_t from, struct bytes *offsets)
{
    const struct segment_index_use *uses;
    size_t count;
    if (segment_index_recent_uses(index, from, &uses, &count) && count <= index->tags.count) {
        for (size_t i = 0; i < count; i++)
            if (is_below(index, uses[i].number, prefix))
                bytes_append(offsets, &uses[i].offset, sizeof uses[i].offset);
        return;
    }
    for (uint32_t number = 0; number < index->tags.count; number++) {
        const struct segment_index_list *list = &index->lists[number];
        if (is_below(index, number, prefix))
            bytes_append(offsets, list->offsets, list->count * sizeof *list->offsets);
    }
}

static enum err find_prefix(const struct index_lookup *lookup, struct span prefix, uint32_t from,
                            struct index_lookup_ids *ids)
{
    if (lookup->file != NULL)
        TRY(index_reader_prefix(lookup->file, prefix, &ids->own));
    else
        find_prefix_in_memory(lookup->memory, prefix, from, &ids->own);
    sort_ids(ids);
    return ERR_NONE;
}

enum err index_lookup_tag(const struct index_lookup *lookup, struct span term, uint32_t from,
                          struct index_lookup_ids *ids)
{
    struct span prefix;
    if (filter_is_prefix(term, &prefix))
        return find_prefix(lookup, prefix, from, ids);
    if (lookup->file != NULL) {
        TRY(index_reader_tag(lookup->file, term, &ids->own));
        ids->offsets = (const uint32_t *)(const void *)ids->own.data;
        ids->count = (uint32_t)(ids->own.size / sizeof *ids->offsets);
        return ERR_NONE;
    }
    uint32_t number = string_table_find(&lookup->memory->tags, term);
    if (number != STRING_TABLE_NONE) {
        ids->offsets = lookup->memory->lists[number].offsets;
        ids->count = lookup->memory->lists[number].count;
    }
    return ERR_NONE;
}

void index_lookup_ids_close(struct index_lookup_ids *ids)
{
    bytes_close(&ids->own);
    *ids = (struct index_lookup_ids){0};
}

static bool is_prefix_used(const struct segment_index *index, struct span prefix, uint32_t end)
{
    for (uint32_t number = 0; number < index->tags.count; number++)
        if (is_below(index, number, prefix) && index->lists[number].offsets[0] < end)
            return true;
    return false;
}

enum err index_lookup_is_used(const struct index_lookup *lookup, struct span term, uint32_t end,
                              bool *used)
{
    SCOPED(index_lookup_ids) ids = {0};
    struct span prefix;
    if (!filter_is_prefix(term, &prefix)) {
        TRY(index_lookup_tag(lookup, term, 0, &ids));
        *used = ids.count > 0 && ids.offsets[0] < end;
        return ERR_NONE;
    }
    if (lookup->file != NULL)
        return index_reader_prefix_is_used(lookup->file, prefix, end, used);
    *used = is_prefix_used(lookup->memory, prefix, end);
    return ERR_NONE;
}

uint64_t index_lookup_tag_count(const struct index_lookup *lookup)
{
    return lookup->file != NULL ? lookup->file->tag_count : lookup->memory->tags.count;
}

enum err index_lookup_tag_at(const struct index_lookup *lookup, uint64_t number, struct span *tag,
                             struct index_lookup_ids *ids)
{
    if (lookup->file == NULL) {
        *tag = string_table_text(&lookup->memory->tags, (uint32_t)number);
        ids->offsets = lookup->memory->lists[number].offsets;
        ids->count = lookup->memory->lists[number].count;
        return ERR_NONE;
    }
    TRY(index_reader_tag_at(lookup->file, number, &ids->own));
    *tag = bytes_span(&lookup->file->tag);
    ids->offsets = (const uint32_t *)(const void *)ids->own.data;
    ids->count = (uint32_t)(ids->own.size / sizeof *ids->offsets);
    return ERR_NONE;
}

uint32_t index_lookup_ids_slot(const struct index_lookup_ids *ids, uint64_t offset)
{
    uint32_t low = 0, high = ids->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (ids->offsets[middle] < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
