#include "protocol/log/change_parts.h"

#include "common/hash.h"
#include "protocol/log/conditions.h"
#include "protocol/wire.h"

static enum err fail(enum err err, const char **detail, const char *sentence)
{
    *detail = sentence;
    return err;
}

static enum err read_deadline(struct span *rest, bool is_first, uint64_t *deadline,
                              const char **detail)
{
    struct wire_value value;
    if (!is_first)
        return fail(ERR_BAD_REQUEST, detail, "deadline: it is the first key of the body");
    if (!wire_next(rest, &value) || value.kind != WIRE_U64 || value.number == 0)
        return fail(ERR_BAD_REQUEST, detail, "deadline: log time in nanoseconds, above 0");
    *deadline = value.number;
    return ERR_NONE;
}

/* `rest` begins with the value of the key; `is_last`: there is nothing else behind it, so the value
 * need not be skipped to find its end. */
static enum err read_part(struct span key, bool is_last, struct span *rest,
                          struct change_parts *parts, const char **detail)
{
    struct span value = *rest;
    if (!is_last && !wire_take(rest, &value))
        return fail(ERR_BAD_REQUEST, detail, "body: a map with text keys");
    if (span_is(key, "changes"))
        parts->changes = value;
    else if (span_is(key, "inherit"))
        parts->terms.inherit = value;
    else
        parts->terms.expect = value;
    return ERR_NONE;
}

enum err change_parts_find(struct span body, bool conditional, struct change_parts *parts,
                           const char **detail)
{
    struct wire_value map, key, list;
    *parts = (struct change_parts){0};
    if (!wire_next(&body, &map) || map.kind != WIRE_MAP)
        return fail(ERR_BAD_REQUEST, detail, "body: a msgpack map");
    for (uint64_t i = 0; i < map.number; i++) {
        if (!wire_next(&body, &key) || key.kind != WIRE_TEXT)
            return fail(ERR_BAD_REQUEST, detail, "body: a map with text keys");
        bool is_deadline = span_is(key.bytes, "deadline"), is_expect = span_is(key.bytes, "expect");
        if ((is_deadline || is_expect) && !conditional)
            return fail(ERR_UNSUPPORTED, detail,
                        "deadline, expect: not before cluster.feature_level is 2 on all servers");
        bool is_inherit = conditional && span_is(key.bytes, "inherit");
        if (!is_deadline && !is_expect && !is_inherit && !span_is(key.bytes, "changes"))
            return fail(ERR_UNSUPPORTED, detail, "body: a field that this version does not know");
        if (is_deadline)
            TRY(read_deadline(&body, i == 0, &parts->terms.deadline, detail));
        else
            TRY(read_part(key.bytes, i + 1 == map.number, &body, parts, detail));
    }
    if (parts->changes.size == 0 || !wire_next(&parts->changes, &list) || list.kind != WIRE_ARRAY)
        return fail(ERR_BAD_REQUEST, detail, "body: changes, an array of at least one");
    parts->count = list.number;
    return ERR_NONE;
}

/* Finds the value of a deadline, which is the first key. */
static bool find_deadline(struct span body, struct span *value)
{
    struct wire_value map, key;
    return wire_next(&body, &map) && map.kind == WIRE_MAP && map.number > 0 &&
           wire_next(&body, &key) && key.kind == WIRE_TEXT && span_is(key.bytes, "deadline") &&
           wire_take(&body, value);
}

uint64_t change_body_hash(struct span body, bool conditional)
{
    struct span value;
    if (!conditional || !change_may_have_terms(body) || !find_deadline(body, &value))
        return hash_short(body);
    SCOPED(bytes) copy = {0};
    bytes_append_span(&copy, body);
    memset(copy.data + (value.data - body.data), 0, value.size);
    return hash_short(bytes_span(&copy));
}

enum err change_parts_check(const struct change_parts *parts, bool is_put, const char **detail)
{
    uint32_t count;
    if (parts->terms.deadline == 0 && parts->terms.expect.size == 0)
        return ERR_NONE;
    if (!is_put)
        return fail(ERR_BAD_REQUEST, detail, "deadline, expect: only with new changes");
    return parts->terms.expect.size > 0 ? conditions_check(parts->terms.expect, &count, detail)
                                        : ERR_NONE;
}
