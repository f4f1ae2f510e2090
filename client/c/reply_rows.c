#include "client/c/reply_rows.h"

bool reply_rows_copy_row(const struct reply_rows *rows, struct span *rest, void *row)
{
    struct wire_value map, key, value;
    if (!wire_next(rest, &map) || map.kind != WIRE_MAP)
        return false;
    for (uint64_t i = 0; i < map.number; i++) {
        struct span whole;
        if (!wire_next(rest, &key) || !wire_take(rest, &whole) || !wire_next(&whole, &value))
            return false;
        rows->copy(row, key.bytes, &value);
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
