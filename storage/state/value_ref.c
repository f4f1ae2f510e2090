#include "storage/state/value_ref.h"

enum { MARK = 0xc1, AT_INDEX = 1, AT_OFFSET = 9, SIZE = 13 };

struct value_ref value_ref_choose(const struct effect_changes *changes)
{
    struct span data = changes->change.data, body = changes->effect->body;
    if (changes->change.removes || data.size < VALUE_REF_BYTES_MIN || data.size <= body.size / 2)
        return (struct value_ref){0};
    return (struct value_ref){changes->effect->index, (uint32_t)(data.data - body.data)};
}

void value_ref_encode(struct value_ref ref, struct bytes *out)
{
    uint8_t head[SIZE] = {MARK};
    save_u64(head + AT_INDEX, ref.index);
    save_u32(head + AT_OFFSET, ref.offset);
    bytes_append(out, head, sizeof head);
}

struct value_ref value_ref_take(struct span *row)
{
    if (row->size < SIZE || row->data[0] != MARK)
        return (struct value_ref){0};
    struct value_ref ref = {load_u64(row->data + AT_INDEX), load_u32(row->data + AT_OFFSET)};
    *row = SPAN(row->data + SIZE, row->size - SIZE);
    return ref;
}
