#include "protocol/log/conditions.h"

#include "common/text.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"
#include "protocol/log/tag.h"
#include "protocol/wire.h"

#include <inttypes.h>
#include <stdio.h>

static enum err fail(enum err err, const char **detail, const char *sentence)
{
    *detail = sentence;
    return err;
}

static enum err read_history(const struct wire_value *value, uint64_t feature_level,
                             uint64_t *history, const char **detail)
{
    if (feature_level < CONDITIONS_LEVEL_CURSORS)
        return fail(ERR_UNSUPPORTED, detail, "expect: a cursor needs feature level 8");
    if (value->kind != WIRE_TEXT || !cursor_parse_history(value->bytes, history) || *history == 0)
        return fail(ERR_BAD_REQUEST, detail,
                    "expect: history must be the 16 hexadecimal digits of a cursor");
    return ERR_NONE;
}

static enum err read_field(struct span key, const struct wire_value *value, uint64_t feature_level,
                           struct condition *condition, const char **detail)
{
    if (span_is(key, "id")) {
        condition->id = value->number;
        return value->kind == WIRE_U64 ? ERR_NONE
                                       : fail(ERR_BAD_REQUEST, detail,
                                              "expect: id must be an integer, the id of a change");
    }
    if (span_is(key, "history"))
        return read_history(value, feature_level, &condition->history, detail);
    bool is_prefix = span_is(key, "prefix");
    if (is_prefix && feature_level < CHANGE_LEVEL_KEYS)
        return fail(ERR_UNSUPPORTED, detail, "expect: a prefix needs feature level 4");
    if (!span_is(key, "key") && !span_is(key, "tag") && !is_prefix)
        return fail(ERR_UNSUPPORTED, detail,
                    "expect: a condition must have an id and one of key, tag or prefix");
    if (value->kind != WIRE_TEXT || value->bytes.size == 0 || condition->name.size > 0)
        return fail(ERR_BAD_REQUEST, detail,
                    "expect: a condition must name one key, tag or prefix");
    condition->is_tag = span_is(key, "tag");
    condition->is_prefix = is_prefix;
    condition->name = value->bytes;
    if (value->bytes.size > (condition->is_tag ? (size_t)TAG_BYTES_MAX : (size_t)CHANGE_KEY_MAX))
        return fail(ERR_LIMIT, detail, "expect: a key can have at most 1024 bytes, a tag 256");
    return ERR_NONE;
}

static enum err read_condition(struct span *rest, uint64_t feature_level,
                               struct condition *condition, const char **detail)
{
    struct wire_value map, key, value;
    *condition = (struct condition){0};
    if (!wire_next(rest, &map) || map.kind != WIRE_MAP)
        return fail(ERR_BAD_REQUEST, detail, "expect: must be an array of maps");
    for (uint64_t i = 0; i < map.number; i++) {
        struct span whole;
        if (!wire_next(rest, &key) || !wire_take(rest, &whole) || !wire_next(&whole, &value))
            return fail(ERR_BAD_REQUEST, detail, "expect: must be an array of maps");
        TRY(read_field(key.bytes, &value, feature_level, condition, detail));
    }
    if (condition->name.size == 0)
        return fail(ERR_BAD_REQUEST, detail,
                    "expect: a condition must name one key, tag or prefix");
    return ERR_NONE;
}

enum err conditions_check(struct span expect, uint64_t feature_level, uint32_t *count,
                          const char **detail)
{
    struct wire_value list;
    struct condition condition;
    *count = 0;
    if (!wire_next(&expect, &list) || list.kind != WIRE_ARRAY || list.number == 0)
        return fail(ERR_BAD_REQUEST, detail, "expect: must be an array of at least one condition");
    if (list.number > CONDITIONS_MAX)
        return fail(ERR_LIMIT, detail, "expect: at most 1024 conditions");
    if (list.number > CONDITIONS_ANY_LEVEL_MAX && feature_level < CONDITIONS_LEVEL_CURSORS)
        return fail(ERR_LIMIT, detail, "expect: over 64 conditions need feature level 8");
    for (uint64_t i = 0, prefix_count = 0; i < list.number; i++) {
        TRY(read_condition(&expect, feature_level, &condition, detail));
        prefix_count += condition.is_prefix;
        if (prefix_count > CONDITIONS_PREFIXES_MAX)
            return fail(ERR_LIMIT, detail, "expect: at most 128 conditions on prefixes");
    }
    *count = (uint32_t)list.number;
    return ERR_NONE;
}

void conditions_begin(struct conditions_walk *walk, struct span expect)
{
    struct wire_value list;
    *walk = (struct conditions_walk){.rest = expect};
    if (wire_next(&walk->rest, &list) && list.kind == WIRE_ARRAY)
        walk->left = (uint32_t)list.number;
}

bool conditions_next(struct conditions_walk *walk, struct condition *condition)
{
    const char *detail;
    if (walk->left == 0)
        return false;
    walk->left--;
    return read_condition(&walk->rest, UINT64_MAX, condition, &detail) == ERR_NONE;
}

bool condition_parse_position(struct span text, struct condition *condition)
{
    struct cursor cursor = {0};
    if (!parse_u64(text, &cursor.id) &&
        (cursor_parse(text, &cursor) != ERR_NONE || cursor.history == 0))
        return false;
    condition->id = cursor.id;
    condition->history = cursor.history;
    return true;
}

void conditions_encode_begin(struct bytes *out, uint32_t count)
{
    wire_pack_array(out, count);
}

void conditions_encode(struct bytes *out, const struct condition *condition)
{
    wire_pack_map(out, condition->history != 0 ? 3 : 2);
    const char *kind = condition->is_tag ? "tag" : condition->is_prefix ? "prefix" : "key";
    wire_pack_text(out, SPAN_TEXT(kind));
    wire_pack_text(out, condition->name);
    wire_pack_text(out, SPAN("id", 2));
    wire_pack_u64(out, condition->id);
    if (condition->history == 0)
        return;
    char history[17];
    snprintf(history, sizeof history, "%016" PRIx64, condition->history);
    wire_pack_text(out, SPAN_TEXT("history"));
    wire_pack_text(out, SPAN_TEXT(history));
}
