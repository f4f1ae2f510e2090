#include "protocol/net/canonical_body.h"

#include "protocol/wire.h"

#include <stdlib.h>

struct pair {
    struct span name;  /* the map key; for a string, without its msgpack header */
    struct span whole; /* the encoded key, followed by the encoded value */
    bool is_first;
};

static int compare_pairs(const void *left, const void *right)
{
    const struct pair *one = left, *other = right;
    return one->is_first != other->is_first ? other->is_first - one->is_first
                                            : span_compare(one->name, other->name);
}

static void encode_next(struct span *rest, bool is_outermost, struct bytes *out);

static void encode_map(struct span *rest, uint32_t count, bool is_outermost, struct bytes *out)
{
    struct pair *pairs = bytes_zeroed(count + 1, sizeof *pairs);
    for (uint32_t i = 0; i < count; i++) {
        struct span key = {0}, value = {0};
        struct wire_value name = {0};
        (void)(wire_take(rest, &key) && wire_take(rest, &value));
        pairs[i].whole = SPAN(key.data, key.size + value.size);
        pairs[i].name = key;
        if (wire_next(&key, &name) && name.kind == WIRE_TEXT)
            pairs[i].name = name.bytes;
        pairs[i].is_first = is_outermost && span_is(pairs[i].name, "deadline");
    }
    qsort(pairs, count, sizeof *pairs, compare_pairs);
    wire_pack_map(out, count);
    for (uint32_t i = 0; i < count; i++) {
        encode_next(&pairs[i].whole, false, out);
        encode_next(&pairs[i].whole, false, out);
    }
    bytes_free(pairs);
}

/* Encodes the next value recursively. wire_check_request has already limited the nesting depth. */
static void encode_next(struct span *rest, bool is_outermost, struct bytes *out)
{
    const uint8_t *begin = rest->data;
    struct wire_value value;
    if (!wire_next(rest, &value))
        return;
    if (value.kind == WIRE_MAP) {
        encode_map(rest, (uint32_t)value.number, is_outermost, out);
    } else if (value.kind == WIRE_ARRAY) {
        wire_pack_array(out, (uint32_t)value.number);
        for (uint64_t i = 0; i < value.number; i++)
            encode_next(rest, false, out);
    } else if (value.kind == WIRE_TEXT) {
        wire_pack_text(out, value.bytes);
    } else if (value.kind == WIRE_BIN) {
        wire_pack_bin(out, value.bytes);
    } else if (value.kind == WIRE_U64) {
        wire_pack_u64(out, value.number);
    } else {
        bytes_append(out, begin, (size_t)(rest->data - begin));
    }
}

void canonical_body_encode(struct span body, struct bytes *out)
{
    encode_next(&body, true, out);
}
