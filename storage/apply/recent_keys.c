#include "storage/apply/recent_keys.h"

/* Stores the tags of a key. If they fit, they overwrite the key's previous tags, so that rewriting
 * a key takes no more memory. */
static void set_tags(struct recent_generation *generation, struct recent_key *key,
                     const struct texts *tags)
{
    uint32_t size = 0;
    key->tag_count = tags != NULL ? tags->count : 0;
    for (uint32_t i = 0; i < key->tag_count; i++)
        size += sizeof(uint16_t) + tags->at[i].size;
    if (size > key->tags_capacity) {
        key->tags_at = generation->tags.size;
        key->tags_capacity = size;
        bytes_reserve(&generation->tags, size);
        generation->tags.size += size;
    }
    for (size_t i = 0, at = key->tags_at; i < key->tag_count; i++) {
        save_u16(generation->tags.data + at, (uint16_t)tags->at[i].size);
        memcpy(generation->tags.data + at + sizeof(uint16_t), tags->at[i].data, tags->at[i].size);
        at += sizeof(uint16_t) + tags->at[i].size;
    }
}

/* Returns the youngest generation that has the key, or NULL. */
static const struct recent_generation *find(const struct recent_keys *recent, struct span key,
                                            uint32_t *number)
{
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++) {
        *number = string_table_find(&recent->generations[i].names, key);
        if (*number != STRING_TABLE_NONE)
            return &recent->generations[i];
    }
    return NULL;
}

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
        bytes_free(recent->generations[i].keys);
        bytes_close(&recent->generations[i].tags);
    }
    *recent = (struct recent_keys){0};
}

void recent_keys_add(struct recent_keys *recent, struct span key, struct key_version version,
                     const struct texts *tags, uint64_t index)
{
    struct recent_generation *young = &recent->generations[0];
    uint32_t known = young->names.count, number = string_table_add(&young->names, key);
    if (number == known)
        recent->new_keys +=
            string_table_find(&recent->generations[1].names, key) == STRING_TABLE_NONE;
    if (number >= young->capacity) {
        young->capacity = young->capacity ? young->capacity * 2 : 256;
        young->keys = bytes_resize(young->keys, young->capacity, sizeof *young->keys);
    }
    if (number == known)
        young->keys[number] = (struct recent_key){0};
    if (known == 0)
        young->first_id = version.id;
    young->keys[number].version = version;
    set_tags(young, &young->keys[number], tags);
    young->last_index = index;
}

bool recent_keys_find(const struct recent_keys *recent, struct span key,
                      struct key_version *version)
{
    uint32_t number;
    const struct recent_generation *generation = find(recent, key, &number);
    if (generation != NULL)
        *version = generation->keys[number].version;
    return generation != NULL;
}

bool recent_keys_find_tags(const struct recent_keys *recent, struct span key, struct texts *tags)
{
    uint32_t number;
    const struct recent_generation *generation = find(recent, key, &number);
    if (generation == NULL)
        return false;
    const struct recent_key *found = &generation->keys[number];
    tags->count = found->tag_count;
    for (size_t i = 0, at = found->tags_at; i < tags->count; i++) {
        const uint8_t *tag = generation->tags.data + at;
        tags->at[i] = SPAN(tag + sizeof(uint16_t), load_u16(tag));
        at += sizeof(uint16_t) + tags->at[i].size;
    }
    return true;
}

void recent_keys_walk(const struct recent_keys *recent, struct span prefix, key_visitor *visit,
                      void *owner)
{
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++) {
        const struct recent_generation *generation = &recent->generations[i];
        for (uint32_t number = 0, same; number < generation->names.count; number++) {
            struct span key = string_table_text(&generation->names, number);
            if (span_starts_with(key, prefix) && find(recent, key, &same) == generation &&
                !visit(owner, key, generation->keys[number].version))
                return;
        }
    }
}

uint64_t recent_keys_stored_id(const struct recent_keys *recent, uint64_t last_id)
{
    for (size_t i = 0; i < COUNT_OF(recent->generations); i++)
        if (recent->generations[i].names.count > 0)
            last_id = min_u64(last_id, recent->generations[i].first_id - 1);
    return last_id;
}

void recent_keys_written(struct recent_keys *recent, uint64_t index)
{
    struct recent_generation *generations = recent->generations;
    if (generations[1].last_index > index || generations[0].names.count == 0)
        return;
    struct recent_generation emptied = generations[1];
    string_table_clear(&emptied.names);
    bytes_clear(&emptied.tags);
    emptied.last_index = 0;
    generations[1] = generations[0];
    generations[0] = emptied;
}
