#include "protocol/export/dump_json.h"

#include "common/time_text.h"
#include "protocol/log/cursor.h"
#include "protocol/wire.h"

#include <assert.h>
#include <stdio.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static void add(struct bytes *out, const char *text)
{
    bytes_append(out, text, strlen(text));
}

static void add_number(struct bytes *out, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    add(out, text);
}

/* The bytes of the character here if JSON or a terminal would not take it as text, else 0. U+0080
 * to U+009F control terminals, too; they begin with the byte c2. */
static size_t special_size(struct span text, size_t at)
{
    uint8_t byte = text.data[at];
    if (byte < 0x20 || byte == '"' || byte == '\\' || byte == 0x7f)
        return 1;
    return byte == 0xc2 && at + 1 < text.size && text.data[at + 1] < 0xa0 ? 2 : 0;
}

static void add_escaped(struct bytes *out, uint8_t code)
{
    char escaped[8];
    if (code == '"' || code == '\\')
        snprintf(escaped, sizeof escaped, "\\%c", code);
    else if (code == '\n')
        snprintf(escaped, sizeof escaped, "\\n");
    else
        snprintf(escaped, sizeof escaped, "\\u%04x", code);
    add(out, escaped);
}

/* A text in quotes. Parts without special characters are copied at once. */
static void add_text(struct bytes *out, struct span text)
{
    size_t from = 0;
    add(out, "\"");
    for (size_t at = 0; at < text.size; at++) {
        size_t size = special_size(text, at);
        if (size == 0)
            continue;
        bytes_append(out, text.data + from, at - from);
        at += size - 1;
        add_escaped(out, text.data[at]); /* its last byte is also its code */
        from = at + 1;
    }
    if (text.size > from)
        bytes_append(out, text.data + from, text.size - from);
    add(out, "\"");
}

void dump_json_encode_text(struct span text, struct bytes *out)
{
    add_text(out, text);
}

void dump_json_encode_base64(struct span bytes, struct bytes *out)
{
    const uint8_t *in = bytes.data;
    for (size_t at = 0; at < bytes.size; at += 3) {
        size_t left = bytes.size - at;
        uint32_t bits = (uint32_t)in[at] << 16 | (left > 1 ? (uint32_t)in[at + 1] << 8 : 0) |
                        (left > 2 ? in[at + 2] : 0);
        const char group[4] = {digits[bits >> 18], digits[bits >> 12 & 63],
                               left > 1 ? digits[bits >> 6 & 63] : '=',
                               left > 2 ? digits[bits & 63] : '='};
        bytes_append(out, group, sizeof group);
    }
}

static void add_base64(struct bytes *out, struct span bytes)
{
    add(out, "\"");
    dump_json_encode_base64(bytes, out);
    add(out, "\"");
}

/* True if encoding the headers again, from JSON, gives the same bytes. */
static bool is_shortest(struct span headers)
{
    SCOPED(bytes) again = {0};
    struct wire_value value;
    struct span rest = headers;
    if (!wire_next(&rest, &value) || value.kind != WIRE_MAP)
        return false;
    wire_pack_map(&again, (uint32_t)value.number);
    for (bool is_name = true; wire_next(&rest, &value); is_name = !is_name) {
        if (value.kind != WIRE_TEXT || (is_name && memchr(value.bytes.data, 0, value.bytes.size)))
            return false;
        wire_pack_text(&again, value.bytes);
    }
    return span_equal(bytes_span(&again), headers);
}

bool dump_json_encode_headers(struct span headers, struct bytes *out)
{
    struct wire_value name, value;
    const char *before = "";
    if (!is_shortest(headers))
        return false;
    add(out, "{");
    wire_next(&headers, &name);
    while (wire_next(&headers, &name) && wire_next(&headers, &value)) {
        add(out, before);
        add_text(out, name.bytes);
        add(out, ":");
        add_text(out, value.bytes);
        before = ",";
    }
    add(out, "}");
    return true;
}

static void add_headers(struct bytes *out, struct span headers)
{
    size_t size = out->size;
    add(out, ",\"headers\":");
    if (dump_json_encode_headers(headers, out))
        return;
    out->size = size;
    add(out, ",\"headers_base64\":");
    add_base64(out, headers);
}

static void add_tags(struct bytes *out, const struct texts *tags)
{
    add(out, ",\"tags\":[");
    for (uint32_t i = 0; i < tags->count; i++) {
        add(out, i > 0 ? "," : "");
        add_text(out, tags->at[i]);
    }
    add(out, "]");
}

static void add_hash(struct bytes *out, struct span hash)
{
    char hex[2 * HASH_SIZE + 1];
    assert(hash.size == HASH_SIZE);
    cursor_hex(hash.data, hash.size, hex);
    add(out, ",\"hash\":\"");
    add(out, hex);
    add(out, "\"");
}

static void add_position(struct bytes *out, const struct dump_position *position)
{
    char time[TIME_TEXT_SIZE];
    if (position->id != 0) {
        add(out, "\"id\":");
        add_number(out, position->id);
        add(out, ",");
    }
    add(out, "\"ts\":");
    add_number(out, position->ts);
    time_text(position->ts, time);
    add(out, ",\"time\":\"");
    add(out, time);
    add(out, "\"");
}

void dump_json_append(const struct dump_position *position, const struct change *change,
                      struct bytes *out)
{
    add(out, "{");
    add_position(out, position);
    add(out, ",\"type\":");
    add_number(out, change->type);
    if (change->has_key) {
        add(out, ",\"key\":");
        add_text(out, change->key);
        if (change->removes)
            add(out, ",\"delete\":true");
    }
    add_tags(out, &change->tags);
    if (change->headers.size > 0)
        add_headers(out, change->headers);
    if (change->ctype.size > 0) {
        add(out, ",\"ctype\":");
        add_text(out, change->ctype);
    }
    bool is_text = wire_is_text(change->data);
    add(out, is_text ? ",\"data\":" : ",\"data_base64\":");
    (is_text ? add_text : add_base64)(out, change->data);
    if (position->hash.size > 0)
        add_hash(out, position->hash);
    add(out, "}\n");
}

static bool sextet(uint8_t byte, uint32_t *bits)
{
    const char *at = byte != 0 ? strchr(digits, byte) : NULL;
    if (at == NULL)
        return false;
    *bits = *bits << 6 | (uint32_t)(at - digits);
    return true;
}

bool dump_json_decode_base64(struct span text, struct bytes *out)
{
    if (text.size % 4 != 0)
        return false;
    for (size_t at = 0; at < text.size; at += 4) {
        bool is_last = at + 4 == text.size;
        int pads = is_last ? (text.data[at + 3] == '=') + (text.data[at + 2] == '=') : 0;
        uint32_t bits = 0;
        for (int i = 0; i < 4 - pads; i++)
            if (!sextet(text.data[at + i], &bits))
                return false;
        bits <<= 6 * pads;
        const uint8_t group[3] = {(uint8_t)(bits >> 16), (uint8_t)(bits >> 8), (uint8_t)bits};
        bytes_append(out, group, (size_t)(3 - pads));
    }
    return true;
}
