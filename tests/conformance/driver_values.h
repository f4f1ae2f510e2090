/* driver_values.h - values of commands, and changes as lines of JSON; see driver.c. */
#ifndef TESTS_CONFORMANCE_DRIVER_VALUES_H
#define TESTS_CONFORMANCE_DRIVER_VALUES_H

#include "client/changeagent.h"
#include "common/text.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXTS_LIMIT = 64 };

static inline const char *text(const json_t *in, const char *name)
{
    return json_string_value(json_object_get(in, name));
}

static inline uint64_t number(const json_t *in, const char *name)
{
    const json_t *value = json_object_get(in, name);
    return json_is_string(value) ? strtoull(json_string_value(value), NULL, 10)
                                 : (uint64_t)json_integer_value(value);
}

static inline uint32_t texts(const json_t *in, const char *name, const char *out[TEXTS_LIMIT])
{
    const json_t *list = json_object_get(in, name);
    size_t count = json_array_size(list);
    for (size_t i = 0; i < count && i < TEXTS_LIMIT; i++)
        out[i] = json_string_value(json_array_get(list, i));
    return (uint32_t)count;
}

static inline size_t from_hex(const char *hex, uint8_t *out, size_t limit)
{
    size_t size = hex != NULL ? strlen(hex) / 2 : 0;
    for (size_t i = 0; i < size && i < limit; i++) {
        const char digits[] = {hex[2 * i], hex[2 * i + 1], 0};
        out[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    return size;
}

static inline json_t *to_hex(const void *data, size_t size)
{
    char *hex = malloc(2 * size + 1);
    if (hex == NULL)
        abort();
    hex_encode(data, size, hex);
    json_t *value = json_stringn(hex, 2 * size);
    free(hex);
    return value;
}

static inline json_t *to_text(struct ca_bytes bytes)
{
    return json_stringn(bytes.size > 0 ? bytes.data : "", bytes.size);
}

static inline json_t *to_decimal(uint64_t value)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%llu", (unsigned long long)value);
    return json_string(digits);
}

static inline void add_row(json_t *rows, const struct ca_row *row)
{
    json_t *out = json_object(), *tags = json_array(), *headers = json_object();
    struct ca_bytes rest = row->headers, name, value;
    for (uint32_t i = 0; i < row->tag_count; i++)
        json_array_append_new(tags, to_text(row->tags[i]));
    while (ca_header_next(&rest, &name, &value))
        json_object_setn_new(headers, name.data, name.size, to_text(value));
    json_object_set_new(out, "id", json_integer((json_int_t)row->id));
    json_object_set_new(out, "ts", to_decimal(row->ts));
    json_object_set_new(out, "hash", to_hex(row->hash.data, row->hash.size));
    json_object_set_new(out, "type", json_integer((json_int_t)row->type));
    json_object_set_new(out, "key", row->has_key ? to_text(row->key) : json_null());
    json_object_set_new(out, "tags", tags);
    json_object_set_new(out, "ctype", to_text(row->ctype));
    json_object_set_new(out, "headers", headers);
    json_object_set_new(out, "delete", json_boolean(row->removes));
    json_object_set_new(out, "data", to_hex(row->data.data, row->data.size));
    json_array_append_new(rows, out);
}

static inline void add_page(json_t *rows, const struct ca_page *page)
{
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        add_row(rows, ca_page_row(page, i));
}

static inline json_t *rows_of(json_t *out)
{
    json_object_set_new(out, "rows", json_array());
    return json_object_get(out, "rows");
}

#endif
