#include "storage/apply/recent_keys.h"

void recent_keys_open(struct recent_keys *recent, const uint8_t key[16])
{
    *recent = (struct recent_keys){0};
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++)
        memcpy(recent->generations[i].names.key, key, sizeof recent->generations[i].names.key);
}

void recent_keys_close(struct recent_keys *recent)
{
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++) {
        string_table_close(&recent->generations[i].names);
        bytes_free(recent->generations[i].ids);
    }
    *recent = (struct recent_keys){0};
}

void recent_keys_add(struct recent_keys *recent, struct span key, uint64_t id, uint64_t index)
{
    struct recent_generation *young = &recent->generations[0];
    uint32_t known = young->names.count, number = string_table_add(&young->names, key);
    if (number == known)
        recent->new_keys +=
            string_table_find(&recent->generations[1].names, key) == STRING_TABLE_NONE;
    if (number >= young->capacity) {
        young->capacity = young->capacity ? young->capacity * 2 : 256;
        young->ids = bytes_resize(young->ids, young->capacity, sizeof *young->ids);
    }
    young->ids[number] = id;
    young->last_index = index;
}

bool recent_keys_find(const struct recent_keys *recent, struct span key, uint64_t *id)
{
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++) {
        uint32_t number = string_table_find(&recent->generations[i].names, key);
        if (number != STRING_TABLE_NONE) {
            *id = recent->generations[i].ids[number];
            return true;
        }
    }
    return false;
}

void recent_keys_written(struct recent_keys *recent, uint64_t index)
{
    struct recent_generation *generations = recent->generations;
    if (generations[1].last_index > index || generations[0].names.count == 0)
        return;
    struct recent_generation emptied = generations[1];
    string_table_clear(&emptied.names);
    emptied.last_index = 0;
    generations[1] = generations[0];
    generations[0] = emptied;
}
