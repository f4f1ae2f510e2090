/* text.h - converts between strings and bytes or numbers, and copies strings.
 *
 * Nothing here depends on the locale. JSON is in json_out.h and json_scan.h. */
#ifndef COMMON_TEXT_H
#define COMMON_TEXT_H

#include "common/bytes.h"

/* Writes 2 * size lowercase digits and a NUL. */
void hex_encode(const uint8_t *data, size_t size, char *text);

/* Appends `data` as hex digits, without a NUL. */
void hex_append(struct span data, struct bytes *out);

/* Returns the value of an uppercase or lowercase hex digit, or -1. */
int hex_digit(uint8_t byte);

/* These functions decode hex, and return false unless the text consists of exactly 2 * size digits.
 * hex_decode accepts either case; hex_decode_lowercase rejects uppercase, for values that must have
 * a unique encoding. */
bool hex_decode(struct span text, uint8_t *data, size_t size);
bool hex_decode_lowercase(struct span text, uint8_t *data, size_t size);

/* Base64 with padding (RFC 4648, section 4). Both append to `out`, without a NUL. Decoding returns
 * false if the text is not valid. */
void base64_encode(struct span data, struct bytes *out);
bool base64_decode(struct span text, struct bytes *out);

/* Base64 with the URL-safe alphabet (section 5) and without padding. To keep the encoding of a
 * value unique, decoding also fails if the unused bits of the last character are not zero. */
void base64url_encode(struct span data, struct bytes *out);
bool base64url_decode(struct span text, struct bytes *out);

enum { U64_DIGITS_MAX = 20 };

/* Writes a decimal number without a NUL, faster than snprintf. Returns the number of digits. */
size_t format_u64(uint64_t number, char text[U64_DIGITS_MAX]);

/* Returns false unless the text consists of decimal digits, at least one, and the number fits. */
bool parse_u64(struct span text, uint64_t *number);

/* Copies the text and adds a NUL. If it does not fit, truncates it and returns false. */
bool span_to_string(char *to, size_t capacity, struct span text);

/* Removes the first line from `rest`, which must not be empty, and returns the line without its
 * newline. The last line does not have to end with a newline. */
struct span span_take_line(struct span *rest);

/* The same for text that a person has written, where a line ends with LF, CR LF or CR. */
struct span span_take_text_line(struct span *rest);

/* Returns the word to print between "waits " and `reason`: nothing if the reason is empty or an
 * infinitive, such as "to be admitted", and `preposition` otherwise. */
const char *wait_preposition(const char *reason, const char *preposition);

bool string_starts_with(const char *text, const char *prefix);

/* Returns a copy, which the caller frees with bytes_free. Exits if memory runs out, so the client
 * library must not call this function. */
char *string_copy(const char *text);

/* Writes DIRECTORY/NAME, truncated if it does not fit, and returns `path`. */
const char *path_join(char *path, size_t capacity, const char *directory, const char *name);

#endif
