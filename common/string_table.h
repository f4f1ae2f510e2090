/* string_table.h - a hash table that numbers strings: each new one gets the next number, from 0.
 *
 * Strings are not removed one by one. What belongs to a string is in an array of the caller, at its
 * number. */
#ifndef COMMON_STRING_TABLE_H
#define COMMON_STRING_TABLE_H

#include "common/bytes.h"

enum { STRING_TABLE_NONE = UINT32_MAX };

struct string_table_entry {
    uint64_t hash; /* keyed, so that clients cannot choose strings that collide */
    size_t at;     /* in `texts`; the string ends where the next one begins */
};

/* Zeroed is empty. Set a random key before the first string. */
struct string_table {
    uint8_t key[16];
    struct bytes texts;
    struct string_table_entry *entries;
    uint32_t count, capacity;
    uint32_t *slots; /* number + 1, below some bits of the hash; 0: free */
    uint32_t slot_count;
};

void string_table_close(struct string_table *table);

/* Forgets all strings, and keeps the memory for the next ones. */
void string_table_clear(struct string_table *table);

/* The number of a string; STRING_TABLE_NONE if it was never added. */
uint32_t string_table_find(const struct string_table *table, struct span text);

/* The number of a string, which is added if it is new. */
uint32_t string_table_add(struct string_table *table, struct span text);

/* Lends the string until the next string_table_add. */
struct span string_table_text(const struct string_table *table, uint32_t number);

/* Sorts numbers of this table by the bytes of their strings. */
void string_table_sort(const struct string_table *table, uint32_t *numbers, size_t count);

#endif
