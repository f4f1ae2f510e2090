#include "protocol/log/limit_text.h"

#include "protocol/wire.h"

#include <stdarg.h>
#include <stdio.h>

static const struct {
    const char *name;
    uint64_t bytes_max;
} fields[] = {
    {"key", CHANGE_KEY_MAX}, {"ctype", CHANGE_CTYPE_MAX}, {"headers", CHANGE_HEADERS_MAX}};

/* Formats the message. Always returns true, so that callers can return its result. */
__attribute__((format(printf, 2, 3))) static bool say(char *text, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(text, LIMIT_TEXT_MAX, format, list);
    va_end(list);
    return true;
}

static bool check_tags(struct span tags, const struct change_limits *limits, char *text)
{
    struct wire_value list, tag;
    if (!wire_next(&tags, &list) || list.kind != WIRE_ARRAY)
        return false;
    while (wire_next(&tags, &tag))
        if (tag.bytes.size > limits->tag_bytes_max)
            return say(text, "a tag has %zu bytes; the limit is %u", tag.bytes.size,
                       limits->tag_bytes_max);
    return list.number > limits->tags_max &&
           say(text, "a change has %llu tags; the setting limits.tags allows %u",
               (unsigned long long)list.number, limits->tags_max);
}

static bool check_data(struct span whole, const struct change_limits *limits, char *text)
{
    struct wire_value value;
    return limits->data_apart && wire_next(&whole, &value) &&
           value.bytes.size > limits->change_bytes_max &&
           say(text, "the data has %zu bytes; the setting limits.change_bytes allows %u",
               value.bytes.size, limits->change_bytes_max);
}

static bool check_field(struct span name, struct span whole, const struct change_limits *limits,
                        char *text)
{
    struct wire_value value;
    struct span rest = whole;
    if (span_is(name, "tags"))
        return check_tags(whole, limits, text);
    if (span_is(name, "data"))
        return check_data(whole, limits, text);
    bool is_text = wire_next(&rest, &value) && value.kind == WIRE_TEXT;
    size_t size = is_text ? value.bytes.size : whole.size;
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        if (span_is(name, fields[i].name) && size > fields[i].bytes_max)
            return say(text, "%s has %zu bytes; the limit is %llu", fields[i].name, size,
                       (unsigned long long)fields[i].bytes_max);
    return false;
}

/* Checks the total size of a change by the same rule as change.c. */
static bool check_size(struct span change, const struct change_limits *limits, char *text)
{
    size_t others = limits->data_apart ? CHANGE_OTHERS_MAX : 0;
    return change.size > limits->change_bytes_max + others &&
           say(text,
               "a change has %zu bytes, with all its fields; the setting limits.change_bytes "
               "allows %u%s",
               change.size, limits->change_bytes_max,
               others > 0 ? " for the data, plus 65536 for the other fields" : "");
}

static bool check_change(struct span change, const struct change_limits *limits, char *text)
{
    struct wire_value map, name;
    struct span value;
    if (check_size(change, limits, text))
        return true;
    if (!wire_next(&change, &map) || map.kind != WIRE_MAP)
        return false;
    while (wire_next(&change, &name) && wire_take(&change, &value))
        if (check_field(name.bytes, value, limits, text))
            return true;
    return false;
}

static bool check_changes(struct span changes, const struct change_limits *limits, char *text)
{
    struct wire_value list;
    struct span change;
    if (!wire_next(&changes, &list) || list.kind != WIRE_ARRAY)
        return false;
    if (list.number > limits->changes_max)
        return say(text, "the put has %llu changes; the setting limits.changes allows %u",
                   (unsigned long long)list.number, limits->changes_max);
    while (wire_take(&changes, &change))
        if (check_change(change, limits, text))
            return true;
    return false;
}

bool limit_text(struct span body, const struct change_limits *limits, char text[LIMIT_TEXT_MAX])
{
    struct wire_value map, name;
    struct span value;
    if (body.size > limits->body_bytes_max)
        return say(text, "the put has %zu bytes; the setting limits.put_bytes allows %u", body.size,
                   limits->body_bytes_max);
    if (wire_check(body) != ERR_NONE || !wire_next(&body, &map) || map.kind != WIRE_MAP)
        return false;
    while (wire_next(&body, &name) && wire_take(&body, &value))
        if (span_is(name.bytes, "changes"))
            return check_changes(value, limits, text);
    return false;
}
