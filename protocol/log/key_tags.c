#include "protocol/log/key_tags.h"

#include "protocol/wire.h"

#include <assert.h>

static void encode_array(const struct texts *tags, struct bytes *out)
{
    wire_pack_array(out, tags->count);
    for (uint32_t i = 0; i < tags->count; i++)
        wire_pack_text(out, tags->at[i]);
}

static bool decode_array(struct span *rest, struct texts *tags)
{
    struct wire_value array, tag;
    if (!wire_next(rest, &array) || array.kind != WIRE_ARRAY || array.number > TEXTS_MAX)
        return false;
    for (tags->count = 0; tags->count < array.number; tags->count++) {
        if (!wire_next(rest, &tag) || tag.kind != WIRE_TEXT)
            return false;
        tags->at[tags->count] = tag.bytes;
    }
    return true;
}

void key_tags_open(struct key_tags *table, const uint8_t hash_key[16])
{
    memcpy(table->keys.key, hash_key, sizeof table->keys.key);
}

void key_tags_close(struct key_tags *table)
{
    string_table_close(&table->keys);
    bytes_close(&table->offsets);
    bytes_close(&table->arrays);
    bytes_close(&table->marks);
}

void key_tags_set(struct key_tags *table, struct span key, const struct texts *tags)
{
    uint64_t offset = table->arrays.size;
    size_t at = string_table_add(&table->keys, key) * sizeof offset;
    if (at == table->offsets.size) {
        bytes_append(&table->offsets, &offset, sizeof offset);
        bytes_append(&table->marks, "", 1);
    }
    save_u64(table->offsets.data + at, offset);
    encode_array(tags, &table->arrays);
}

bool key_tags_find(const struct key_tags *table, struct span key, struct texts *tags)
{
    uint32_t number = string_table_find(&table->keys, key);
    if (number == STRING_TABLE_NONE)
        return false;
    uint64_t offset = load_u64(table->offsets.data + number * sizeof offset);
    struct span rest = SPAN(table->arrays.data + offset, table->arrays.size - offset);
    return decode_array(&rest, tags);
}

void key_tags_set_private(struct key_tags *table, struct span key, bool is_private)
{
    uint32_t number = string_table_find(&table->keys, key);
    assert(number != STRING_TABLE_NONE);
    table->marks.data[number] = is_private;
}

bool key_tags_is_private(const struct key_tags *table, struct span key)
{
    uint32_t number = string_table_find(&table->keys, key);
    return number != STRING_TABLE_NONE && table->marks.data[number] != 0;
}

void key_tags_encode(struct span key, const struct texts *tags, struct bytes *list)
{
    wire_pack_text(list, key);
    encode_array(tags, list);
}

enum err key_tags_load(struct key_tags *table, struct span list)
{
    struct wire_value key;
    struct texts tags;
    while (list.size > 0) {
        if (!wire_next(&list, &key))
            return ERR_BAD_MESSAGE;
        bool is_private = key.kind == WIRE_BOOL;
        if ((is_private && !wire_next(&list, &key)) || key.kind != WIRE_TEXT ||
            !decode_array(&list, &tags))
            return ERR_BAD_MESSAGE;
        key_tags_set(table, key.bytes, &tags);
        key_tags_set_private(table, key.bytes, is_private);
    }
    return ERR_NONE;
}
