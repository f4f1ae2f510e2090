#include "common/quantity.h"

#include "common/text.h"

#include <string.h>
#include <strings.h>

#define SECOND_NS UINT64_C(1000000000)

static const struct {
    bool is_duration;
    uint64_t scale; /* nanoseconds or bytes per unit; 0 if suffixes are not accepted */
    const char *description;
} units[] = {
    [UNIT_NONE] = {false, 0, "a whole number"},
    [UNIT_NS] = {true, 1, "a whole number of nanoseconds (such as 500 or 5ms)"},
    [UNIT_MS] = {true, 1000000, "a whole number of milliseconds (such as 500 or 5s)"},
    [UNIT_S] = {true, SECOND_NS, "a whole number of seconds (such as 90 or 7d)"},
    [UNIT_BYTES] = {false, 1, "a whole number of bytes (such as 4096 or 64M)"},
    [UNIT_MB] = {false, 1000000, "a whole number of MB (such as 20 or 1GB)"},
    [UNIT_MIB] = {false, 1 << 20, "a whole number of MiB (such as 512 or 2G)"},
};

/* Returns 0 for an unknown suffix. */
static uint64_t duration_scale(struct span suffix)
{
    static const struct {
        const char *name;
        uint64_t ns;
    } suffixes[] = {{"ns", 1},
                    {"us", 1000},
                    {"ms", 1000000},
                    {"s", SECOND_NS},
                    {"m", 60 * SECOND_NS},
                    {"h", 3600 * SECOND_NS},
                    {"d", 86400 * SECOND_NS},
                    {"w", 604800 * SECOND_NS}};
    for (size_t i = 0; i < COUNT_OF(suffixes); i++)
        if (span_is(suffix, suffixes[i].name))
            return suffixes[i].ns;
    return 0;
}

/* Returns 0 for an unknown suffix. */
static uint64_t size_scale(struct span suffix)
{
    char name[4];
    uint64_t binary = 1, decimal = 1;
    if (!span_to_string(name, sizeof name, suffix))
        return 0;
    for (const char *letter = "kmgt"; *letter != '\0'; letter++) {
        binary *= 1024;
        decimal *= 1000;
        if (strncasecmp(name, letter, 1) != 0)
            continue;
        if (name[1] == '\0' || strcasecmp(name + 1, "i") == 0 || strcasecmp(name + 1, "ib") == 0)
            return binary;
        return strcasecmp(name + 1, "b") == 0 ? decimal : 0;
    }
    return strcasecmp(name, "b") == 0 ? 1 : 0;
}

/* Removes and returns the leading bytes whose values are in the range `first` to `last`. */
static struct span take_range(struct span *rest, uint8_t first, uint8_t last)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] >= first && rest->data[size] <= last)
        size++;
    struct span taken = SPAN(rest->data, size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return taken;
}

/* Multiplies 0.DIGITS by `scale`, starting at the last digit. Returns false if the product is not
 * an integer. The product is an integer only if every intermediate result is, so the loop stops at
 * the first division that leaves a remainder. */
static bool scale_fraction(struct span digits, uint64_t scale, uint64_t *product)
{
    *product = 0;
    for (size_t i = digits.size; i > 0; i--) {
        *product += (uint64_t)(digits.data[i - 1] - '0') * scale;
        if (*product % 10 != 0)
            return false;
        *product /= 10;
    }
    return true;
}

/* Consumes one number and its suffix from `rest`, and adds the value, in nanoseconds or bytes, to
 * `total`. */
static bool add_part(struct span *rest, bool is_duration, uint64_t *total)
{
    uint64_t whole, fraction;
    if (!parse_u64(take_range(rest, '0', '9'), &whole))
        return false;
    size_t points = take_range(rest, '.', '.').size;
    struct span digits = take_range(rest, '0', '9');
    if (points != (digits.size > 0 ? 1 : 0))
        return false;
    uint64_t scale = (is_duration ? duration_scale : size_scale)(take_range(rest, 'A', 'z'));
    return scale > 0 && scale_fraction(digits, scale, &fraction) &&
           !__builtin_mul_overflow(whole, scale, &whole) &&
           !__builtin_add_overflow(*total, whole, total) &&
           !__builtin_add_overflow(*total, fraction, total);
}

bool quantity_parse(struct span text, enum unit unit, uint64_t *value)
{
    return parse_u64(text, value) || quantity_parse_suffixed(text, unit, value);
}

bool quantity_parse_suffixed(struct span text, enum unit unit, uint64_t *value)
{
    uint64_t total = 0, scale = units[unit].scale;
    if (scale == 0 || text.size == 0)
        return false;
    do {
        if (!add_part(&text, units[unit].is_duration, &total))
            return false;
    } while (text.size > 0 && units[unit].is_duration);
    *value = total / scale;
    return text.size == 0 && total % scale == 0;
}

enum unit unit_of_name(const char *name)
{
    const char *last = strrchr(name, '_');
    if (strstr(name, "bytes") != NULL)
        return UNIT_BYTES;
    if (last == NULL)
        return UNIT_NONE;
    return strcmp(last, "_ms") == 0    ? UNIT_MS
           : strcmp(last, "_s") == 0   ? UNIT_S
           : strcmp(last, "_mib") == 0 ? UNIT_MIB
                                       : UNIT_NONE;
}

const char *unit_describe(enum unit unit)
{
    return units[unit].description;
}
