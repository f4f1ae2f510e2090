#include "common/time_parse.h"

#include "common/quantity.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define SECOND_NS 1000000000ull
#define DIGITS    "0123456789"

static bool read_digits(const char **at, uint64_t *number)
{
    char *end;
    if (!isdigit((unsigned char)**at))
        return false;
    errno = 0;
    *number = strtoull(*at, &end, 10);
    *at = end;
    return errno == 0;
}

/* Reads "2h" or "1h30m"; nothing may follow. */
static bool read_duration(const char *at, uint64_t *ns)
{
    return quantity_parse_suffixed(SPAN_TEXT(at), UNIT_NS, ns);
}

/* ---- dates ----------------------------------------------------------------------------------- */

/* Always returns false, for callers to pass on. */
__attribute__((format(printf, 2, 3))) static bool refuse(char *wrong, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(wrong, TIME_PARSE_WRONG_MAX, format, list);
    va_end(list);
    return false;
}

static bool skip(const char **at, const char *any)
{
    bool found = **at != 0 && strchr(any, **at) != NULL;
    *at += found;
    return found;
}

/* Reads a number of at most `digits_max` digits. */
static bool read_field(const char **at, size_t digits_max, int *value)
{
    size_t digits = strspn(*at, DIGITS);
    *value = digits <= digits_max ? atoi(*at) : 0;
    *at += digits;
    return digits > 0 && digits <= digits_max;
}

/* Reads an optional fraction of a second: ".5" is 500 000 000 ns. */
static bool read_fraction(const char **at, uint64_t *ns)
{
    uint64_t digit = SECOND_NS / 10;
    *ns = 0;
    if (!skip(at, ".,"))
        return true;
    if (!isdigit((unsigned char)**at))
        return false;
    for (; isdigit((unsigned char)**at); ++*at, digit /= 10)
        *ns += (uint64_t)(**at - '0') * digit;
    return true;
}

static bool check_day(const struct tm *date, char *wrong)
{
    static const struct {
        const char *name;
        int days;
    } months[] = {
        {"January", 31},   {"February", 28}, {"March", 31},    {"April", 30},
        {"May", 31},       {"June", 30},     {"July", 31},     {"August", 31},
        {"September", 30}, {"October", 31},  {"November", 30}, {"December", 31},
    };
    int year = date->tm_year + 1900;
    if (year < 1970 || year > 2261)
        return refuse(wrong, "the year must be 1970 to 2261");
    if (date->tm_mon < 0 || date->tm_mon > 11)
        return refuse(wrong, "the month must be 01 to 12, after the year");
    bool leaps = date->tm_mon == 1 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    int days = months[date->tm_mon].days + leaps;
    if (date->tm_mday >= 1 && date->tm_mday <= days)
        return true;
    if (date->tm_mon == 1)
        return refuse(wrong, "February %d has %d days", year, days);
    return refuse(wrong, "%s has %d days", months[date->tm_mon].name, days);
}

static bool read_day(const char **at, struct tm *date, char *wrong)
{
    if (!read_field(at, 4, &date->tm_year) || !skip(at, "-") || !read_field(at, 2, &date->tm_mon) ||
        !skip(at, "-") || !read_field(at, 2, &date->tm_mday))
        return false;
    date->tm_year -= 1900;
    date->tm_mon--;
    return check_day(date, wrong);
}

/* Reads "14:00", "14:00:05" or "14:00:05.5". */
static bool read_clock(const char **at, struct tm *date, uint64_t *fraction, char *wrong)
{
    if (!read_field(at, 2, &date->tm_hour))
        return false;
    if (!skip(at, ":"))
        return refuse(wrong, "the minutes are missing: write %02d:00", date->tm_hour);
    if (!read_field(at, 2, &date->tm_min) || (skip(at, ":") && !read_field(at, 2, &date->tm_sec)) ||
        !read_fraction(at, fraction))
        return false;
    if (date->tm_hour > 23 || date->tm_min > 59 || date->tm_sec > 60)
        return refuse(wrong, "the time of day must be 00:00 to 23:59:59");
    return true;
}

/* Reads "+01", "+0100" or "+01:00". */
static bool read_offset(const char *at, int64_t *seconds)
{
    int sign = *at == '-' ? -1 : 1, hours, minutes = 0;
    char digits[5] = {0};
    size_t size = strlen(++at);
    if (size < 2 || size > 5 || size == 3 || (size == 5 && at[2] != ':'))
        return false;
    memcpy(digits, at, 2);
    memcpy(digits + 2, at + size - (size > 2 ? 2 : 0), size > 2 ? 2 : 0);
    if (strspn(digits, DIGITS) != strlen(digits))
        return false;
    sscanf(digits, "%2d%2d", &hours, &minutes);
    *seconds = sign * (hours * 3600 + minutes * 60);
    return hours < 24 && minutes < 60;
}

/* Reads what follows the time of day, up to the end. Without a zone the time is UTC. */
static bool read_zone(const char *at, int64_t *seconds, char *wrong)
{
    *seconds = 0;
    at += strspn(at, " ");
    if (*at == 0 || !strcasecmp(at, "Z") || !strcasecmp(at, "UTC") || !strcasecmp(at, "GMT"))
        return true;
    if (*at == '+' || *at == '-')
        return read_offset(at, seconds);
    if (isalpha((unsigned char)*at))
        return refuse(wrong, "write the zone as Z, UTC or +01:00");
    return false;
}

static bool read_date(const char *at, uint64_t *ns, char *wrong)
{
    struct tm date = {0};
    uint64_t fraction = 0;
    int64_t zone;
    if (!read_day(&at, &date, wrong))
        return false;
    bool has_clock = *at != 0 && strchr("Tt ", *at) != NULL && isdigit((unsigned char)at[1]);
    if (has_clock && (++at, !read_clock(&at, &date, &fraction, wrong)))
        return false;
    if ((!has_clock && (*at == '+' || *at == '-')) || !read_zone(at, &zone, wrong))
        return false;
    int64_t seconds = (int64_t)timegm(&date) - zone;
    if (seconds < 0)
        return refuse(wrong, "it is before 1970");
    *ns = (uint64_t)seconds * SECOND_NS + fraction;
    return true;
}

/* ---- numbers --------------------------------------------------------------------------------- */

/* Reads seconds since 1970 as a decimal number: 1797970000, 1797970000.5 or 1e9. */
static bool read_seconds(const char *at, uint64_t *ns)
{
    int scale = 9, exponent = 0;
    uint64_t number = 0;
    bool is_fraction = false;
    do {
        if (!isdigit((unsigned char)*at))
            return false;
        for (; isdigit((unsigned char)*at); at++) {
            if (scale == 0 && is_fraction)
                continue; /* less than a nanosecond */
            if (__builtin_mul_overflow(number, 10, &number) ||
                __builtin_add_overflow(number, (uint64_t)(*at - '0'), &number))
                return false;
            scale -= is_fraction;
        }
    } while (!is_fraction && (is_fraction = skip(&at, ".")));
    if (skip(&at, "eE")) {
        int sign = skip(&at, "-") ? -1 : (skip(&at, "+"), 1);
        if (!read_field(&at, 2, &exponent))
            return false;
        scale += sign * exponent;
    }
    for (; scale > 0; scale--)
        if (__builtin_mul_overflow(number, 10, &number))
            return false;
    for (; scale < 0; scale++)
        number /= 10;
    *ns = number;
    return *at == 0;
}

/* Recognises 20261218, 202612181400 and 20261218140000, and writes them as dates. */
static bool is_compact_date(const char *text, size_t digits, char date[32])
{
    char ignored[TIME_PARSE_WRONG_MAX];
    uint64_t ns;
    if (strlen(text) != digits || (digits != 8 && digits != 12 && digits != 14))
        return false;
    int size = snprintf(date, 32, "%.4s-%.2s-%.2s", text, text + 4, text + 6);
    if (digits > 8)
        size += snprintf(date + size, 32 - (size_t)size, "T%.2s:%.2s", text + 8, text + 10);
    if (digits > 12)
        size += snprintf(date + size, 32 - (size_t)size, ":%.2s", text + 12);
    if (digits > 8)
        snprintf(date + size, 32 - (size_t)size, "Z");
    return read_date(date, &ns, ignored);
}

/* A plain number is in nanoseconds, as the server prints them. Since 2001 they have 19 digits, so
 * fewer are a mistake. */
static bool read_number(const char *text, uint64_t *ns, char *wrong)
{
    size_t digits = strspn(text, DIGITS);
    const char *at = text;
    char date[32];
    if (text[digits] == 0 && (digits >= 19 || strcmp(text, "0") == 0))
        return read_digits(&at, ns);
    if (is_compact_date(text, digits, date))
        return refuse(wrong, "write a date as %s", date);
    if (digits < 9 || digits > 16 || digits % 3 == 2)
        return refuse(wrong, "nanoseconds since 1970 have 19 digits; use " TIME_PARSE_FORMS);
    int seconds = (int)(digits % 3 == 0 ? 9 : 10); /* the rest are milliseconds or microseconds */
    const char *rest = text + seconds;
    return refuse(wrong, "write seconds since 1970 as @%.*s%s%s", seconds, text,
                  isdigit((unsigned char)*rest) ? "." : "", rest);
}

/* ---- public ---------------------------------------------------------------------------------- */

static bool read_relative(const char *text, uint64_t now_ns, uint64_t *ns, char *wrong)
{
    uint64_t duration;
    if (text[1] != 0 && text[1 + strspn(text + 1, DIGITS)] == 0)
        return refuse(wrong, "the unit is missing: write %ss, %sm, %sh or %sd", text, text, text,
                      text);
    if (!read_duration(text + 1, &duration))
        return false;
    if (*text == '-' ? duration > now_ns : duration > INT64_MAX - now_ns)
        return refuse(wrong, "it is too far in the past or future");
    *ns = *text == '-' ? now_ns - duration : now_ns + duration;
    return true;
}

static bool read_time(const char *text, uint64_t now_ns, uint64_t *ns, char *wrong)
{
    uint64_t duration;
    *ns = now_ns;
    if (strcmp(text, "now") == 0)
        return true;
    if (*text == '-' || *text == '+')
        return read_relative(text, now_ns, ns, wrong);
    if (*text == '@')
        return read_seconds(text + 1, ns);
    if (*text != 0 && text[strspn(text, DIGITS ".")] == 0 &&
        strchr(text, '.') == strrchr(text, '.'))
        return read_number(text, ns, wrong);
    if (read_duration(text, &duration))
        return refuse(wrong, "write -%s for a time in the past", text);
    return read_date(text, ns, wrong);
}

bool time_parse(const char *text, uint64_t now_ns, uint64_t *ns, char wrong[TIME_PARSE_WRONG_MAX])
{
    refuse(wrong, "not a time; use " TIME_PARSE_FORMS);
    bool fine = read_time(text, now_ns, ns, wrong);
    *ns += *ns == 0; /* in queries, 0 stands for no limit */
    return fine;
}

bool time_is_relative(const char *text)
{
    const uint64_t now_ns = UINT64_C(1) << 62;
    char wrong[TIME_PARSE_WRONG_MAX];
    uint64_t earlier, later;
    return text != NULL && time_parse(text, now_ns, &earlier, wrong) &&
           time_parse(text, now_ns + 1000000000, &later, wrong) && earlier != later;
}

uint64_t time_present_ns(uint64_t local_ns, uint64_t cluster_ns)
{
    uint64_t apart_ns = local_ns > cluster_ns ? local_ns - cluster_ns : cluster_ns - local_ns;
    return apart_ns > UINT64_C(2000000000) ? cluster_ns : local_ns;
}

bool duration_parse(const char *text, uint64_t *seconds)
{
    uint64_t ns;
    bool fine = read_duration(text, &ns) && ns % SECOND_NS == 0;
    *seconds = fine ? ns / SECOND_NS : 0;
    return *seconds > 0;
}
