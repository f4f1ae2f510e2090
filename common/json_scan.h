/* json_scan.h - PURE: checks a JSON text (RFC 8259) and finds its parts, in place.
 *
 * Nothing is converted: a number stays the text that it is, whatever its size. Names that stand
 * twice in an object pass; who gives a name a meaning looks for that. */
#ifndef COMMON_JSON_SCAN_H
#define COMMON_JSON_SCAN_H

#include "common/bytes.h"

enum { JSON_DEPTH_MAX = 512 };

struct json_fault {
    size_t at;         /* offset of the byte that is wrong */
    const char *wrong; /* a constant sentence */
};

/* True if the text is exactly one value, with blanks around it. */
bool json_check(struct span text, struct json_fault *fault);

/* ---- parts of a text that json_check accepted ------------------------------------------------ */

/* The value without the blanks around it. Its first byte says what it is. */
struct span json_trim(struct span text);

/* Lends the next item of an array, or the next name, with its quotes, and value of an object.
 * `*rest` begins as the whole array or object. False: there are no more. */
bool json_next_item(struct span *rest, struct span *value);
bool json_next_member(struct span *rest, struct span *name, struct span *value);

/* Appends the characters of a text in quotes. False: it has half of a surrogate pair, which UTF-8
 * cannot hold. At most as many bytes are added as the text has. */
bool json_decode_text(struct span quoted, struct bytes *out);

#endif
