#include "protocol/log/inheritance.h"

#include "protocol/wire.h"

#include <assert.h>

enum { TICKET_AT = 8, SIZE_AT = 16, HAS_AFTER_AT = 20, AFTER_AT = 21, HEIRS_AT = 37 };

bool inheritance_is_needed(struct span body)
{
    struct change_walk walk;
    struct change change;
    if (memmem(body.data, body.size, "delete", 6) == NULL)
        return false; /* fast path: most puts have no deletion, and need not be decoded */
    change_walk_begin(&walk, body);
    while (change_walk_next(&walk, &change))
        if (inheritance_is_needed_by(&change))
            return true;
    return false;
}

void inheritance_encode(const struct inheritance *inheritance, uint32_t count, struct bytes *out)
{
    uint8_t mark[HEIRS_AT + sizeof inheritance->heirs];
    assert(count <= CHANGES_MAX);
    save_u64(mark, inheritance->body_hash);
    save_u64(mark + TICKET_AT, inheritance->ticket);
    save_u32(mark + SIZE_AT, inheritance->body_size);
    mark[HAS_AFTER_AT] = inheritance->has_after;
    memcpy(mark + AFTER_AT, inheritance->after, TXID_SIZE);
    memcpy(mark + HEIRS_AT, inheritance->heirs, sizeof inheritance->heirs);
    wire_pack_bin(out, SPAN(mark, HEIRS_AT + (count + 7) / 8));
}

bool inheritance_find(struct span body, struct inheritance *inheritance)
{
    struct wire_value value;
    struct span encoded = change_body_terms(body).inherit;
    if (encoded.size == 0 || !wire_next(&encoded, &value) || value.kind != WIRE_BIN)
        return false;
    struct span mark = value.bytes;
    if (mark.size < HEIRS_AT || mark.size > HEIRS_AT + sizeof inheritance->heirs)
        return false;
    *inheritance = (struct inheritance){.body_hash = load_u64(mark.data),
                                        .ticket = load_u64(mark.data + TICKET_AT),
                                        .body_size = load_u32(mark.data + SIZE_AT),
                                        .has_after = mark.data[HAS_AFTER_AT] != 0};
    memcpy(inheritance->after, mark.data + AFTER_AT, TXID_SIZE);
    memcpy(inheritance->heirs, mark.data + HEIRS_AT, mark.size - HEIRS_AT);
    return true;
}
