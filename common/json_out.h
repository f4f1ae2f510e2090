/* json_out.h - writes JSON, either on one line or as an indented document.
 *
 * Every string in the output is valid UTF-8: an invalid byte becomes U+FFFD. Control characters are
 * escaped, including U+007F to U+009F, which terminals interpret. Numbers are unsigned 64-bit
 * integers. The caller is responsible for matching brackets. To read JSON, see json_scan.h. */
#ifndef COMMON_JSON_OUT_H
#define COMMON_JSON_OUT_H

#include "common/bytes.h"

/* A zeroed writer produces compact JSON on one line, and buffers it in `text` until json_out_print
 * is called. */
struct json_out {
    struct bytes *to; /* the buffer to append to; if NULL, `text` is used */
    struct bytes text;
    bool indented;        /* one item per line */
    bool spaced;          /* a space after each colon and comma */
    bool minimal_escapes; /* escape only what JSON requires, and always as \u00XX */
    /* If not NULL, `gap` replaces the usual whitespace before the next item, and is then reset. */
    const char *gap;
    /* True if a comma must precede the next item. A caller sets this member to continue an object
     * or array that already has items. */
    bool has_items;
    bool has_name; /* json_out_name has written the name of the next item */
    uint32_t depth;
};

/* Begin and end an object or an array: '{' and '}', or '[' and ']'. */
void json_out_begin(struct json_out *json, const char *name, char bracket);
void json_out_end(struct json_out *json, char bracket);

/* These functions each write one item. `name` is NULL in an array, at the top level, and after
 * json_out_name. */
void json_out_number(struct json_out *json, const char *name, uint64_t number);
void json_out_flag(struct json_out *json, const char *name, bool flag);
/* Writes `literal` without quotes, for example null or -7. */
void json_out_literal(struct json_out *json, const char *name, const char *literal);
void json_out_text(struct json_out *json, const char *name, struct span text);
void json_out_string(struct json_out *json, const char *name, const char *text);
void json_out_base64(struct json_out *json, const char *name, struct span bytes);
void json_out_hex(struct json_out *json, const char *name, struct span bytes);

/* Writes valid UTF-8 as a string under `name`, and anything else in Base64 under `base64_name`. */
void json_out_data(struct json_out *json, const char *name, const char *base64_name,
                   struct span data);

/* Writes a time twice: as nanoseconds since 1970 under `name`, and as a string under `text_name`.
 * The string is for JSON parsers that would round a number as large as `ns`. */
void json_out_time(struct json_out *json, const char *name, const char *text_name, uint64_t ns);

/* Writes the name of the next item, for a name that is not a C string. */
void json_out_name(struct json_out *json, struct span name);

/* Begins an item and returns the buffer, to which the caller appends one JSON value. */
struct bytes *json_out_value(struct json_out *json, const char *name);

/* Ends the outermost object or array, and the line. */
void json_out_end_line(struct json_out *json, char bracket);

/* Writes the buffer `json->text` and a newline to stdout, and frees the buffer. The writer can then
 * be used again. */
void json_out_print(struct json_out *json);

#endif
