/* utf8.h - checks UTF-8. */
#ifndef COMMON_UTF8_H
#define COMMON_UTF8_H

#include "common/bytes.h"

/* True for valid UTF-8 (RFC 3629): no overlong forms, no surrogates, nothing above U+10FFFF. */
bool utf8_is_valid(struct span text);

/* Returns the size in bytes of the first character, or 0 if the text is empty or does not begin
 * with valid UTF-8. */
size_t utf8_first_size(struct span text);

/* Returns the text up to its first invalid byte. For valid text that was truncated, this drops the
 * partial character at the end. */
struct span utf8_valid_start(struct span text);

/* Removes the first character from `rest`, which must not be empty, and returns it. Returns a dot
 * instead for a control character or an invalid byte. */
struct span utf8_take_printable(struct span *rest);

/* Replaces control characters and invalid bytes with dots, in place. */
void utf8_clean(char *text);

/* Appends the encoding of a code point up to U+10FFFF. */
void utf8_append(struct bytes *out, uint32_t code);

/* Returns the text without the byte-order mark at its start, if it has one. */
struct span utf8_without_bom(struct span text);

#endif
