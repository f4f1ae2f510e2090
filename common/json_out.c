#include "common/json_out.h"

#include "common/text.h"
#include "common/time_text.h"
#include "common/utf8.h"

#include <stdio.h>

static struct bytes *buffer_of(struct json_out *json)
{
    return json->to != NULL ? json->to : &json->text;
}

static inline void add_byte(struct bytes *out, char byte)
{
    if (out->size < out->capacity)
        out->data[out->size++] = (uint8_t)byte;
    else
        bytes_append(out, &byte, 1);
}

static void add_line(struct json_out *json)
{
    add_byte(buffer_of(json), '\n');
    for (uint32_t i = 0; i < json->depth; i++)
        bytes_append(buffer_of(json), "  ", 2);
}

/* ---- strings --------------------------------------------------------------------------------- */

/* True for the first byte of each character that may need escaping. In UTF-8, the control
 * characters U+0080 to U+009F begin with 0xc2. */
static const bool is_special[256] = {
    [0 ... 0x1f] = true, ['"'] = true, ['\\'] = true, [0x7f] = true, [0xc2] = true,
};

static void add_escape(struct json_out *json, uint8_t code)
{
    char escape[7] = "\\u00";
    bool is_short = !json->minimal_escapes && (code == '"' || code == '\\' || code == '\n');
    if (is_short)
        escape[1] = (char)(code == '\n' ? 'n' : code);
    else
        hex_encode(&code, 1, escape + 4);
    bytes_append(buffer_of(json), escape, is_short ? 2 : 6);
}

/* Appends `text`, which must be valid UTF-8, as a JSON string. Each run of characters that need no
 * escaping is copied in one step. */
static void add_utf8(struct json_out *json, struct span text)
{
    struct bytes *out = buffer_of(json);
    size_t from = 0;
    add_byte(out, '"');
    for (size_t at = 0; at < text.size; at++) {
        uint8_t byte = text.data[at];
        if (!is_special[byte] || (byte >= 0x7f && json->minimal_escapes) ||
            (byte == 0xc2 && text.data[at + 1] >= 0xa0))
            continue;
        bytes_append(out, text.data + from, at - from);
        at += byte == 0xc2; /* skip 0xc2: the byte after it equals the code point */
        add_escape(json, text.data[at]);
        from = at + 1;
    }
    if (text.size > from)
        bytes_append(out, text.data + from, text.size - from);
    add_byte(out, '"');
}

/* Appends `text` as a JSON string if it is ASCII and needs no escapes. Otherwise appends nothing
 * and returns false. This is the fast path for names and most strings. */
static bool add_plain(struct bytes *out, struct span text)
{
    uint8_t *to = bytes_reserve(out, text.size + 2);
    if (to == NULL)
        return false;
    for (size_t at = 0; at < text.size; at++) {
        uint8_t byte = text.data[at];
        if (byte >= 0x80 || is_special[byte])
            return false;
        to[at + 1] = byte;
    }
    to[0] = to[text.size + 1] = '"';
    out->size += text.size + 2;
    return true;
}

static void add_text(struct json_out *json, struct span text)
{
    if (add_plain(buffer_of(json), text))
        return;
    if (utf8_is_valid(text)) {
        add_utf8(json, text);
        return;
    }
    struct bytes valid = {0};
    for (size_t at = 0; at < text.size;) {
        size_t size = utf8_first_size(SPAN(text.data + at, text.size - at));
        bytes_append_span(&valid, size > 0 ? SPAN(text.data + at, size) : SPAN_TEXT("\ufffd"));
        at += size > 0 ? size : 1;
    }
    add_utf8(json, bytes_span(&valid));
    bytes_close(&valid);
}

/* ---- items ----------------------------------------------------------------------------------- */

static void add_separator(struct json_out *json)
{
    struct bytes *out = buffer_of(json);
    if (json->has_items)
        add_byte(out, ',');
    if (json->gap != NULL)
        bytes_append_span(out, SPAN_TEXT(json->gap));
    else if (json->indented && json->depth > 0)
        add_line(json);
    else if (json->spaced && json->has_items)
        add_byte(out, ' ');
    json->gap = NULL;
    json->has_items = true;
}

void json_out_name(struct json_out *json, struct span name)
{
    add_separator(json);
    add_text(json, name);
    add_byte(buffer_of(json), ':');
    if (json->indented || json->spaced)
        add_byte(buffer_of(json), ' ');
    json->has_name = true;
}

struct bytes *json_out_value(struct json_out *json, const char *name)
{
    if (name != NULL)
        json_out_name(json, SPAN_TEXT(name));
    else if (!json->has_name)
        add_separator(json);
    json->has_name = false;
    return buffer_of(json);
}

void json_out_begin(struct json_out *json, const char *name, char bracket)
{
    add_byte(json_out_value(json, name), bracket);
    json->depth++;
    json->has_items = false;
}

void json_out_end(struct json_out *json, char bracket)
{
    json->depth -= json->depth > 0;
    if (json->indented && json->has_items)
        add_line(json);
    add_byte(buffer_of(json), bracket);
    json->has_items = true;
}

void json_out_number(struct json_out *json, const char *name, uint64_t number)
{
    char text[U64_DIGITS_MAX];
    bytes_append(json_out_value(json, name), text, format_u64(number, text));
}

void json_out_flag(struct json_out *json, const char *name, bool flag)
{
    json_out_literal(json, name, flag ? "true" : "false");
}

void json_out_literal(struct json_out *json, const char *name, const char *literal)
{
    bytes_append_span(json_out_value(json, name), SPAN_TEXT(literal));
}

void json_out_text(struct json_out *json, const char *name, struct span text)
{
    json_out_value(json, name);
    add_text(json, text);
}

void json_out_string(struct json_out *json, const char *name, const char *text)
{
    json_out_text(json, name, SPAN_TEXT(text));
}

void json_out_base64(struct json_out *json, const char *name, struct span bytes)
{
    struct bytes *out = json_out_value(json, name);
    add_byte(out, '"');
    base64_encode(bytes, out);
    add_byte(out, '"');
}

void json_out_hex(struct json_out *json, const char *name, struct span bytes)
{
    struct bytes *out = json_out_value(json, name);
    add_byte(out, '"');
    hex_append(bytes, out);
    add_byte(out, '"');
}

void json_out_data(struct json_out *json, const char *name, const char *base64_name,
                   struct span data)
{
    if (!utf8_is_valid(data)) {
        json_out_base64(json, base64_name, data);
        return;
    }
    json_out_value(json, name);
    add_utf8(json, data);
}

void json_out_time(struct json_out *json, const char *name, const char *text_name, uint64_t ns)
{
    char text[TIME_TEXT_SIZE];
    time_text(ns, text);
    json_out_number(json, name, ns);
    json_out_string(json, text_name, text);
}

void json_out_end_line(struct json_out *json, char bracket)
{
    json_out_end(json, bracket);
    add_byte(buffer_of(json), '\n');
    json->has_items = false;
}

void json_out_print(struct json_out *json)
{
    add_byte(&json->text, '\n');
    fwrite(json->text.data, 1, json->text.size, stdout);
    bytes_close(&json->text);
    json->has_items = false;
}
