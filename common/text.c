#include "common/text.h"

#include <stdio.h>

/* ---- hexadecimal ----------------------------------------------------------------------------- */

void hex_encode(const uint8_t *data, size_t size, char *text)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < size; i++) {
        text[2 * i] = digits[data[i] >> 4];
        text[2 * i + 1] = digits[data[i] & 15];
    }
    text[2 * size] = '\0';
}

void hex_append(struct span data, struct bytes *out)
{
    char *to = (char *)bytes_reserve(out, 2 * data.size + 1);
    if (to == NULL)
        return;
    hex_encode(data.data, data.size, to);
    out->size += 2 * data.size;
}

int hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    byte |= 0x20;
    return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

bool hex_decode(struct span text, uint8_t *data, size_t size)
{
    if (text.size != 2 * size)
        return false;
    for (size_t i = 0; i < size; i++) {
        int high = hex_digit(text.data[2 * i]);
        int low = hex_digit(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        data[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

bool hex_decode_lowercase(struct span text, uint8_t *data, size_t size)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= 'A' && text.data[i] <= 'F')
            return false;
    return hex_decode(text, data, size);
}

/* ---- Base64 ---------------------------------------------------------------------------------- */

static const char standard_alphabet[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static const char url_alphabet[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void encode_unpadded(const char *alphabet, struct span data, struct bytes *out)
{
    uint8_t *to = bytes_reserve(out, (data.size + 2) / 3 * 4 + 1);
    if (to == NULL)
        return;
    for (size_t at = 0; at < data.size; at += 3) {
        size_t left = data.size - at;
        uint32_t bits = (uint32_t)data.data[at] << 16 |
                        (left > 1 ? (uint32_t)data.data[at + 1] << 8 : 0) |
                        (left > 2 ? data.data[at + 2] : 0);
        *to++ = (uint8_t)alphabet[bits >> 18];
        *to++ = (uint8_t)alphabet[bits >> 12 & 63];
        *to++ = (uint8_t)alphabet[bits >> 6 & 63];
        *to++ = (uint8_t)alphabet[bits & 63];
    }
    out->size += (4 * data.size + 2) / 3;
}

/* `*unused` receives the bits of the last character that belong to no byte. */
static bool decode_unpadded(const char *alphabet, struct span text, struct bytes *out,
                            uint32_t *unused)
{
    uint32_t bits = 0;
    uint32_t count = 0;
    size_t size = 0;
    uint8_t *to = text.size > 1 ? bytes_reserve(out, text.size * 3 / 4) : NULL;
    for (size_t i = 0; i < text.size; i++) {
        const char *found = memchr(alphabet, text.data[i], 64);
        if (found == NULL)
            return false;
        bits = bits << 6 | (uint32_t)(found - alphabet);
        count += 6;
        if (count < 8)
            continue;
        count -= 8;
        if (to != NULL)
            to[size++] = (uint8_t)(bits >> count);
    }
    out->size += size;
    *unused = bits & ((1U << count) - 1);
    return count < 6;
}

void base64_encode(struct span data, struct bytes *out)
{
    encode_unpadded(standard_alphabet, data, out);
    bytes_append(out, "==", (3 - data.size % 3) % 3);
}

bool base64_decode(struct span text, struct bytes *out)
{
    uint32_t unused;
    if (text.size % 4 != 0)
        return false;
    for (int i = 0; i < 2 && text.size > 0 && text.data[text.size - 1] == '='; i++)
        text.size--;
    return decode_unpadded(standard_alphabet, text, out, &unused);
}

void base64url_encode(struct span data, struct bytes *out)
{
    encode_unpadded(url_alphabet, data, out);
}

bool base64url_decode(struct span text, struct bytes *out)
{
    uint32_t unused;
    return decode_unpadded(url_alphabet, text, out, &unused) && unused == 0;
}

/* ---- numbers and strings --------------------------------------------------------------------- */

size_t format_u64(uint64_t number, char text[U64_DIGITS_MAX])
{
    char digits[U64_DIGITS_MAX];
    size_t at = sizeof digits;
    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    memcpy(text, digits + at, sizeof digits - at);
    return sizeof digits - at;
}

bool parse_u64(struct span text, uint64_t *number)
{
    *number = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t digit = (uint8_t)(text.data[i] - '0');
        if (digit > 9 || __builtin_mul_overflow(*number, 10U, number) ||
            __builtin_add_overflow(*number, digit, number))
            return false;
    }
    return text.size > 0;
}

bool span_to_string(char *to, size_t capacity, struct span text)
{
    size_t size = text.size < capacity ? text.size : capacity - 1;
    if (size > 0)
        memcpy(to, text.data, size);
    to[size] = '\0';
    return size == text.size;
}

struct span span_take_line(struct span *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    struct span line = SPAN(rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size);
    size_t used = line.size + (end != NULL);
    *rest = SPAN(rest->data + used, rest->size - used);
    return line;
}

bool string_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

char *string_copy(const char *text)
{
    size_t size = strlen(text) + 1;
    return memcpy(bytes_resize(NULL, size, 1), text, size);
}

const char *path_join(char *path, size_t capacity, const char *directory, const char *name)
{
    snprintf(path, capacity, "%s/%s", directory, name);
    return path;
}
