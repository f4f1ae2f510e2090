#include "cmd/changeagent/json_out.h"

#include "common/time_text.h"
#include "common/utf8.h"
#include "protocol/log/cursor.h"
#include "protocol/export/dump_json.h"

#include <inttypes.h>
#include <stdio.h>

static void add(struct json_out *json, const char *text)
{
    bytes_append(&json->text, text, strlen(text));
}

static void add_line(struct json_out *json)
{
    add(json, json->indented ? "\n" : "");
    for (uint32_t i = 0; json->indented && i < json->depth; i++)
        add(json, "  ");
}

/* Puts a replacement character for each byte that is not UTF-8. */
static void add_text(struct json_out *json, struct span text)
{
    SCOPED(bytes) valid = {0};
    if (!utf8_is_valid(text)) {
        for (size_t at = 0, size; at<text.size; at += size> 0 ? size : 1) {
            size = utf8_first_size(SPAN(text.data + at, text.size - at));
            bytes_append_span(&valid, size > 0 ? SPAN(text.data + at, size) : SPAN_TEXT("\ufffd"));
        }
        text = bytes_span(&valid);
    }
    dump_json_encode_text(text, &json->text);
}

/* What stands in front of a value. */
static void begin_item(struct json_out *json, const char *name)
{
    add(json, json->has_items ? "," : "");
    if (json->depth > 0)
        add_line(json);
    json->has_items = true;
    if (name != NULL) {
        add_text(json, SPAN_TEXT(name));
        add(json, json->indented ? ": " : ":");
    }
}

void json_out_begin(struct json_out *json, const char *name, char bracket)
{
    begin_item(json, name);
    bytes_append(&json->text, &bracket, 1);
    json->depth++;
    json->has_items = false;
}

void json_out_end(struct json_out *json, char bracket)
{
    json->depth--;
    if (json->has_items)
        add_line(json);
    bytes_append(&json->text, &bracket, 1);
    json->has_items = true;
}

void json_out_literal(struct json_out *json, const char *name, const char *literal)
{
    begin_item(json, name);
    add(json, literal);
}

void json_out_number(struct json_out *json, const char *name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    json_out_literal(json, name, text);
}

void json_out_flag(struct json_out *json, const char *name, bool flag)
{
    json_out_literal(json, name, flag ? "true" : "false");
}

void json_out_text(struct json_out *json, const char *name, struct span text)
{
    begin_item(json, name);
    add_text(json, text);
}

void json_out_base64(struct json_out *json, const char *name, struct span bytes)
{
    begin_item(json, name);
    add(json, "\"");
    dump_json_encode_base64(bytes, &json->text);
    add(json, "\"");
}

void json_out_hex(struct json_out *json, const char *name, struct span bytes)
{
    SCOPED(bytes) text = {0};
    cursor_hex(bytes.data, bytes.size, (char *)bytes_reserve(&text, 2 * bytes.size + 1));
    json_out_text(json, name, SPAN(text.data, 2 * bytes.size));
}

void json_out_time(struct json_out *json, const char *name, const char *text_name, uint64_t ns)
{
    char text[TIME_TEXT_SIZE];
    time_text(ns, text);
    json_out_number(json, name, ns);
    json_out_text(json, text_name, SPAN_TEXT(text));
}

void json_out_print(struct json_out *json)
{
    add(json, "\n");
    fwrite(json->text.data, 1, json->text.size, stdout);
    bytes_close(&json->text);
    json->has_items = false;
}
