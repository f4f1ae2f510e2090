#include "protocol/tables/named_table.h"

static char *row_at(const struct named_table *table, uint64_t slot)
{
    return (char *)table->rows + slot * table->row_size;
}

bool named_table_find(const struct named_table *table, const char *name, uint64_t *slot)
{
    for (*slot = 0; *slot < *table->count; ++*slot) {
        int order = memcmp(row_at(table, *slot), name, table->name_size);
        if (order >= 0)
            return order == 0;
    }
    return false;
}

void named_table_insert(const struct named_table *table, uint64_t slot)
{
    char *at = row_at(table, slot);
    memmove(at + table->row_size, at, (*table->count - slot) * table->row_size);
    ++*table->count;
}

void named_table_remove(const struct named_table *table, uint64_t slot)
{
    char *at = row_at(table, slot);
    --*table->count;
    memmove(at, at + table->row_size, (*table->count - slot) * table->row_size);
    memset(row_at(table, *table->count), 0, table->row_size);
}

enum err named_table_load(const struct named_table *table, struct span saved)
{
    *table->count = 0;
    memset(table->rows, 0, table->max * table->row_size);
    if (saved.size % table->row_size != 0 || saved.size > table->max * table->row_size)
        return ERR_BAD_MESSAGE;
    if (saved.size > 0)
        memcpy(table->rows, saved.data, saved.size);
    *table->count = saved.size / table->row_size;
    return ERR_NONE;
}

/* ---- the body -------------------------------------------------------------------------------- */

enum err named_table_read_body(struct span body, const struct named_table_body *form, void *request,
                               const char **detail)
{
    struct wire_value map, key, value;
    struct span rest = body;
    if (body.size > form->size_max || wire_check(body) != ERR_NONE || !wire_next(&rest, &map) ||
        map.kind != WIRE_MAP)
        return named_table_refuse(ERR_BAD_REQUEST, form->rule, detail);
    for (uint64_t i = 0; i < map.number; i++) {
        enum err err = ERR_NOT_FOUND;
        if (wire_next(&rest, &key) && key.kind == WIRE_TEXT && wire_next(&rest, &value))
            err = form->read(key.bytes, &value, request, detail);
        if (err == ERR_NOT_FOUND)
            return named_table_refuse(ERR_BAD_REQUEST, form->rule, detail);
        TRY(err);
    }
    return ERR_NONE;
}

/* ---- names and numbers ---------------------------------------------------------------------- */

static bool is_name_char(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte == '.' || byte == '_' || byte == '-';
}

bool named_table_copy_name(const struct wire_value *value, char *name, size_t size)
{
    struct span text = value->bytes;
    if (value->kind != WIRE_TEXT || text.size == 0 || text.size > size)
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (!is_name_char(text.data[i]))
            return false;
    memset(name, 0, size);
    memcpy(name, text.data, text.size);
    return true;
}

enum err named_table_set(const struct named_table_field *fields, size_t count, struct span key,
                         const struct wire_value *value, uint64_t *numbers, const char **detail)
{
    size_t i = 0;
    while (i < count && !span_is(key, fields[i].name))
        i++;
    if (i == count)
        return ERR_NOT_FOUND;
    numbers[i] = value->number;
    if (value->kind == WIRE_U64 && value->number <= fields[i].max)
        return ERR_NONE;
    *detail = fields[i].rule;
    return value->kind == WIRE_U64 ? ERR_LIMIT : ERR_BAD_REQUEST;
}

uint32_t named_table_count_set(const uint64_t *numbers, size_t count)
{
    uint32_t number = 0;
    for (size_t i = 0; i < count; i++)
        number += numbers[i] != NAMED_TABLE_UNCHANGED;
    return number;
}

bool named_table_merge(const uint64_t *numbers, size_t count, uint64_t *values)
{
    for (size_t i = 0; i < count; i++)
        if (numbers[i] != NAMED_TABLE_UNCHANGED)
            values[i] = numbers[i];
    return named_table_count_set(numbers, count) > 0;
}

void named_table_pack(const struct named_table_field *fields, size_t count, const uint64_t *numbers,
                      struct bytes *out)
{
    for (size_t i = 0; i < count; i++)
        if (numbers[i] != NAMED_TABLE_UNCHANGED)
            wire_pack_counter(out, fields[i].name, numbers[i]);
}
