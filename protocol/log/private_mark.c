#include "protocol/log/private_mark.h"

#include "protocol/wire.h"

static struct span find_value(struct span headers)
{
    struct wire_value map, name, value;
    bool has_map = headers.size > 0 && wire_next(&headers, &map);
    while (has_map && wire_next(&headers, &name) && wire_next(&headers, &value))
        if (span_is(name.bytes, PRIVATE_HEADER))
            return value.bytes;
    return SPAN("", 0);
}

bool private_mark_is_in(struct span headers)
{
    return headers.size > 0 && span_is(find_value(headers), PRIVATE_VALUE);
}

bool private_mark_is_stated(struct span headers)
{
    struct span value = find_value(headers);
    return span_is(value, PRIVATE_VALUE) || span_is(value, PUBLIC_VALUE);
}

void private_mark_set(struct span headers, struct bytes *out)
{
    SCOPED(bytes) others = {0};
    struct wire_value map, name, text;
    uint32_t count = 1;
    bool has_map = headers.size > 0 && wire_next(&headers, &map);
    while (has_map && wire_next(&headers, &name) && wire_next(&headers, &text))
        if (!span_is(name.bytes, PRIVATE_HEADER)) {
            wire_pack_text(&others, name.bytes);
            wire_pack_text(&others, text.bytes);
            count++;
        }
    wire_pack_map(out, count);
    bytes_append_span(out, bytes_span(&others));
    wire_pack_text(out, SPAN_TEXT(PRIVATE_HEADER));
    wire_pack_text(out, SPAN_TEXT(PRIVATE_VALUE));
}
