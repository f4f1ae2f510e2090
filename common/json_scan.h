/* json_scan.h - PURE: validates JSON (RFC 8259) and iterates over it in place.
 *
 * Values are not converted: a number of any size is returned as text. Duplicate names in an object
 * are accepted, so a caller that interprets a name must check for duplicates itself. */
#ifndef COMMON_JSON_SCAN_H
#define COMMON_JSON_SCAN_H

#include "common/bytes.h"

enum { JSON_DEPTH_MAX = 512 };

struct json_fault {
    size_t at;         /* offset of the byte that is wrong */
    const char *wrong; /* a static error message */
};

/* Returns true if the text is exactly one JSON value, optionally surrounded by whitespace. */
bool json_check(struct span text, struct json_fault *fault);

/* Like json_check, with room for the levels of {"changes":[{"data":…}]} around the deepest value.
 */
bool json_check_changes(struct span text, struct json_fault *fault);

/* ---- parts of a text that json_check accepted ------------------------------------------------ */

/* Returns the value without surrounding whitespace. Its first byte identifies its type. */
struct span json_trim(struct span text);

/* json_next_item reads the next item of an array. json_next_member reads the next name (with its
 * quotes) and value of an object. Initialize `*rest` to the whole array or object. The results are
 * borrowed from the JSON text. Both functions return false at the end. */
bool json_next_item(struct span *rest, struct span *value);
bool json_next_member(struct span *rest, struct span *name, struct span *value);

/* Decodes a quoted JSON string and appends it to `out`, adding at most `quoted.size` bytes. Returns
 * false if the string has an unpaired surrogate, which UTF-8 cannot represent. */
bool json_decode_text(struct span quoted, struct bytes *out);

#endif
