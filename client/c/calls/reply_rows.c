#include "client/c/calls/reply_rows.h"

#include "client/c/handle/client.h"
#include "common/text.h"

static void copy_value(const struct reply_column *column, void *to, const struct wire_value *value)
{
    if (column->kind == WIRE_TEXT)
        span_to_string(to, column->size, value->bytes);
    else if (column->kind == WIRE_U64)
        *(uint64_t *)to = value->number;
    else if (column->kind == WIRE_BOOL)
        *(bool *)to = value->flag;
    else if (value->bytes.size == column->size)
        memcpy(to, value->bytes.data, column->size);
}

static void copy_field(const struct reply_rows *rows, void *row, struct span key,
                       const struct wire_value *value)
{
    for (const struct reply_column *column = rows->columns; column && column->name; column++)
        if (column->kind == value->kind && span_is(key, column->name))
            copy_value(column, (char *)row + column->offset, value);
    if (rows->copy != NULL)
        rows->copy(row, key, value);
}

bool reply_rows_copy_row(const struct reply_rows *rows, struct span *rest, void *row)
{
    struct wire_value map, key, value;
    if (!wire_next(rest, &map) || map.kind != WIRE_MAP)
        return false;
    for (uint64_t i = 0; i < map.number; i++) {
        struct span whole;
        if (!wire_next(rest, &key) || !wire_take(rest, &whole) || !wire_next(&whole, &value))
            return false;
        copy_field(rows, row, key.bytes, &value);
    }
    return true;
}

enum err reply_rows_copy(const struct reply_rows *rows, struct span array, uint32_t *count)
{
    struct wire_value head;
    if (!wire_next(&array, &head) || head.kind != WIRE_ARRAY)
        return ERR_BAD_MESSAGE;
    for (*count = 0; *count < head.number && *count < rows->max; ++*count)
        if (!reply_rows_copy_row(rows, &array, (char *)rows->at + *count * rows->size))
            return ERR_BAD_MESSAGE;
    return ERR_NONE;
}
