#include "common/string_table.h"

#include "common/hash.h"

#include <assert.h>
#include <stdlib.h>

/* A slot holds the number of a string plus one, which is less than the number of slots. The bits
 * above it come from the hash, so a search passes other strings without reading their entries. */
static uint32_t hash_bits(const struct string_table *table, uint64_t hash)
{
    return (uint32_t)(hash >> 32) & ~(table->slot_count - 1);
}

/* STRING_TABLE_NONE for a free slot. */
static uint32_t number_in(const struct string_table *table, uint32_t slot)
{
    uint32_t value = table->slots[slot] & (table->slot_count - 1);
    return value != 0 ? value - 1 : STRING_TABLE_NONE;
}

/* The slot of a string, or the free slot where it belongs. */
static uint32_t probe(const struct string_table *table, uint64_t hash, struct span text)
{
    uint32_t mask = table->slot_count - 1, wanted = hash_bits(table, hash);
    for (uint32_t slot = (uint32_t)hash & mask;; slot = (slot + 1) & mask) {
        uint32_t value = table->slots[slot];
        if (value == 0)
            return slot;
        if ((value & ~mask) == wanted &&
            span_equal(string_table_text(table, number_in(table, slot)), text))
            return slot;
    }
}

static void grow_slots(struct string_table *table)
{
    table->slot_count = table->slot_count ? table->slot_count * 2 : 64;
    bytes_free(table->slots);
    table->slots = bytes_zeroed(table->slot_count, sizeof *table->slots);
    uint32_t mask = table->slot_count - 1;
    for (uint32_t number = 0; number < table->count; number++) {
        uint32_t slot = (uint32_t)table->entries[number].hash & mask;
        while (table->slots[slot] != 0)
            slot = (slot + 1) & mask;
        table->slots[slot] = hash_bits(table, table->entries[number].hash) | (number + 1);
    }
}

static void append(struct string_table *table, uint64_t hash, struct span text)
{
    if (table->count == table->capacity) {
        table->capacity = table->capacity ? table->capacity * 2 : 32;
        table->entries = bytes_resize(table->entries, table->capacity, sizeof *table->entries);
    }
    table->entries[table->count++] = (struct string_table_entry){hash, table->texts.size};
    bytes_append_span(&table->texts, text);
}

void string_table_close(struct string_table *table)
{
    bytes_close(&table->texts);
    bytes_free(table->entries);
    bytes_free(table->slots);
    *table = (struct string_table){0};
}

void string_table_clear(struct string_table *table)
{
    bytes_clear(&table->texts);
    table->count = 0;
    if (table->slot_count > 0)
        memset(table->slots, 0, table->slot_count * sizeof *table->slots);
}

uint32_t string_table_find(const struct string_table *table, struct span text)
{
    if (table->count == 0)
        return STRING_TABLE_NONE;
    return number_in(table, probe(table, hash_keyed(table->key, text), text));
}

uint32_t string_table_add(struct string_table *table, struct span text)
{
    if ((table->count + 1) * 2 > table->slot_count)
        grow_slots(table);
    uint64_t hash = hash_keyed(table->key, text);
    uint32_t slot = probe(table, hash, text);
    if (table->slots[slot] == 0) {
        append(table, hash, text);
        table->slots[slot] = hash_bits(table, hash) | table->count;
    }
    return number_in(table, slot);
}

struct span string_table_text(const struct string_table *table, uint32_t number)
{
    assert(number < table->count);
    size_t at = table->entries[number].at;
    size_t end = number + 1 < table->count ? table->entries[number + 1].at : table->texts.size;
    return SPAN(table->texts.data + at, end - at);
}

static int compare_strings(const void *a, const void *b, void *table)
{
    return span_compare(string_table_text(table, load_u32(a)),
                        string_table_text(table, load_u32(b)));
}

void string_table_sort(const struct string_table *table, uint32_t *numbers, size_t count)
{
    struct string_table copy = *table; /* qsort_r takes no pointer to const */
    size_t sorted = 1;
    while (sorted < count && compare_strings(&numbers[sorted - 1], &numbers[sorted], &copy) <= 0)
        sorted++;
    if (sorted < count)
        qsort_r(numbers, count, sizeof *numbers, compare_strings, &copy);
}
