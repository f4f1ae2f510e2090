/* put_encode.c - the body of a put: its changes, and the conditions under which they take
 * effect. */
#include "client/c/handle/client.h"

#include "common/text.h"
#include "protocol/log/change.h"
#include "protocol/log/conditions.h"
#include "protocol/log/limit_text.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"

#include <stdlib.h>

static bool encode_headers(const struct ca_headers *headers, uint64_t ttl_s, struct bytes *out)
{
    wire_pack_map(out, headers->count + (ttl_s > 0));
    for (uint32_t i = 0; i < 2 * headers->count; i++) {
        if (headers->pairs[i] == NULL)
            return false;
        wire_pack_text(out, SPAN_TEXT(headers->pairs[i]));
    }
    if (ttl_s > 0) {
        char digits[U64_DIGITS_MAX];
        wire_pack_text(out, SPAN_TEXT(TTL_HEADER));
        wire_pack_text(out, SPAN(digits, format_u64(ttl_s, digits)));
    }
    return true;
}

static bool has_tag(const struct texts *tags, struct span tag)
{
    for (uint32_t i = 0; i < tags->count; i++)
        if (span_compare(tags->at[i], tag) == 0)
            return true;
    return false;
}

/* Copies the tags of a change, and returns false if there are too many. A repeated tag counts only
 * once towards the limit, as it does on the server. */
static bool copy_tags(const struct ca_change *change, struct texts *tags)
{
    if (change->tag_count > 4 * TEXTS_MAX)
        return false;
    for (uint32_t i = 0; i < change->tag_count; i++) {
        struct span tag = client_text(change->tags[i]);
        if (change->tag_count > TEXTS_MAX && has_tag(tags, tag))
            continue;
        if (tags->count == TEXTS_MAX)
            return false;
        tags->at[tags->count++] = tag;
    }
    return true;
}

static bool encode_change(const struct ca_change *change, uint64_t ttl_s, struct bytes *headers,
                          struct bytes *out)
{
    struct change row = {
        .type = change->type,
        .has_key = change->key != NULL,
        .removes = change->removes,
        .key = client_text(change->key),
        .ctype = client_text(change->ctype),
        .data = SPAN_OF(change->data),
    };
    bytes_clear(headers);
    if (!copy_tags(change, &row.tags))
        return false;
    if (change->headers.count > 0 || ttl_s > 0) {
        if (!encode_headers(&change->headers, ttl_s, headers))
            return false;
        row.headers = bytes_span(headers);
    }
    change_body_add(out, &row);
    return true;
}

/* Encodes a condition. Only its cursor is validated here; other errors are found when the whole
 * body is checked. */
static enum ca_code encode_condition(struct ca *ca, struct condition *condition, const char *cursor,
                                     struct bytes *out)
{
    if (cursor != NULL &&
        (!condition_parse_position(SPAN_TEXT(cursor), condition) || condition->history == 0))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "the cursor of a condition is not valid");
    conditions_encode(out, condition);
    return CA_OK;
}

static enum ca_code encode_expect(struct ca *ca, const struct ca_put_options *options,
                                  const char *const *cursors, struct bytes *out)
{
    for (uint32_t i = 0; i < options->expect_count; i++) {
        const struct ca_expect *expect = &options->expect[i];
        const char *name = expect->key != NULL ? expect->key : expect->tag;
        if (expect->key != NULL && expect->tag != NULL)
            return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                               "a condition can name a key or a tag, but not both");
        struct condition condition = {
            .is_tag = expect->tag != NULL, .name = client_text(name), .id = expect->id};
        if (encode_condition(ca, &condition, cursors != NULL ? cursors[i] : NULL, out) != CA_OK)
            return CA_USAGE;
    }
    return CA_OK;
}

static enum ca_code encode_prefixes(struct ca *ca, const struct ca_key_options *options,
                                    const char *const *cursors, struct bytes *out)
{
    for (uint32_t i = 0; i < options->expect_count; i++) {
        const struct ca_expect_prefix *expect = &options->expect[i];
        struct condition condition = {
            .is_prefix = true, .name = client_text(expect->prefix), .id = expect->id};
        if (condition.name.size == 0)
            return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "the prefix of a condition is empty");
        if (client_check_prefix(ca, expect->prefix) != CA_OK ||
            encode_condition(ca, &condition, cursors != NULL ? cursors[i] : NULL, out) != CA_OK)
            return CA_USAGE;
    }
    return CA_OK;
}

static bool has_ttl_header(const struct ca_headers *headers)
{
    for (size_t i = 0; i < headers->count; i++)
        if (span_is(client_text(headers->pairs[2 * i]), TTL_HEADER))
            return true;
    return false;
}

/* Returns a static error message that says why the changes cannot have this TTL, or NULL. */
static const char *check_ttl(uint64_t ttl_s, const struct ca_change *changes, size_t count)
{
    bool writes_key = false;
    if (ttl_s > TTL_MAX_S)
        return "the TTL must be from 1 to 315360000 seconds (ten years)";
    for (size_t i = 0; i < count; i++) {
        if (client_text(changes[i].key).size == 0)
            return "a TTL needs a key in every change of the put";
        if (has_ttl_header(&changes[i].headers))
            return "the TTL is given twice: as an option and as the header " TTL_HEADER;
        writes_key |= !changes[i].removes;
    }
    return writes_key ? NULL : "a TTL needs a change that writes a key; this put only deletes";
}

/* Offset of the deadline's value in a body: after the map header, the first key, and the type byte
 * of a 64-bit integer. */
enum { DEADLINE_OFFSET = 1 + 1 + 8 + 1 };

void put_set_deadline(struct bytes *body, uint64_t deadline)
{
    for (int i = 0; i < 8; i++)
        body->data[DEADLINE_OFFSET + i] = (uint8_t)(deadline >> (56 - 8 * i));
}

static enum ca_code encode_terms(struct ca *ca, const struct ca_put_options *options,
                                 const struct ca_key_options *key_options,
                                 const char *const *cursors, struct bytes *expect,
                                 struct change_terms *terms)
{
    uint64_t conditions = (uint64_t)options->expect_count + key_options->expect_count;
    *terms = (struct change_terms){0};
    if (options->deadline_ms > 0)
        terms->deadline = UINT64_MAX; /* placeholder that put_set_deadline overwrites */
    if (key_options->ttl_s > 0)
        terms->feature_level = CHANGE_LEVEL_KEYS;
    if (conditions == 0)
        return CA_OK;
    if (conditions > CONDITIONS_MAX)
        return client_fail(ca, CA_USAGE, ERR_LIMIT, "a put can have at most 1024 conditions");
    conditions_encode_begin(expect, (uint32_t)conditions);
    enum ca_code code = encode_expect(ca, options, cursors, expect);
    if (code == CA_OK)
        code = encode_prefixes(ca, key_options,
                               cursors != NULL ? cursors + options->expect_count : NULL, expect);
    terms->expect = bytes_span(expect);
    return expect->failed ? client_no_memory(ca) : code;
}

enum ca_code put_encode(struct ca *ca, const struct ca_put_options *options,
                        const struct ca_key_options *key_options, const char *const *cursors,
                        const struct ca_change *changes, size_t count, struct bytes *out)
{
    static const struct ca_put_options no_options;
    static const struct ca_key_options no_key_options;
    SCOPED(bytes) headers = {.soft = true}, expect = {.soft = true};
    struct change_terms terms;
    options = options != NULL ? options : &no_options;
    key_options = key_options != NULL ? key_options : &no_key_options;
    if (count == 0 || count > CHANGES_MAX)
        return client_fail(ca, CA_USAGE, ERR_LIMIT, "a put must have 1 to 1024 changes");
    uint64_t ttl_s = key_options->ttl_s;
    const char *reason = ttl_s > 0 ? check_ttl(ttl_s, changes, count) : NULL;
    if (reason != NULL)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, reason);
    enum ca_code code = encode_terms(ca, options, key_options, cursors, &expect, &terms);
    if (code != CA_OK)
        return code;
    change_body_begin_on(out, &terms, (uint32_t)count);
    for (size_t i = 0; i < count; i++)
        if (!encode_change(&changes[i], changes[i].removes ? 0 : ttl_s, &headers, out))
            return client_fail(ca, CA_USAGE, ERR_LIMIT, "too many tags, or a header is NULL");
    return out->failed || headers.failed ? client_no_memory(ca) : CA_OK;
}

enum ca_code put_check(struct ca *ca, struct span body, enum change_form form)
{
    const char *detail = NULL;
    char text[LIMIT_TEXT_MAX];
    uint32_t count;
    struct change_limits limits = change_limits_default;
    /* Accept conditions and the other optional features in this client-side check; the server
     * decides whether its cluster supports them. */
    limits.conditional = true;
    limits.feature_level = form == CHANGE_IMPORT ? UINT64_MAX : CONDITIONS_LEVEL_CURSORS;
    enum err err = change_body_check(body, form, &limits, &count, &detail);
    if (err == ERR_LIMIT && limit_text(body, &limits, text))
        detail = text;
    return err == ERR_NONE ? CA_OK : client_fail(ca, CA_USAGE, err, detail);
}

enum ca_code ca_body_encode(struct ca *ca, const struct ca_change *changes, size_t count,
                            void **body, size_t *size)
{
    SCOPED(bytes) out = {.soft = true};
    *body = NULL;
    enum ca_code code = put_encode(ca, NULL, NULL, NULL, changes, count, &out);
    if (code == CA_OK)
        code = put_check(ca, bytes_span(&out), CHANGE_PUT);
    if (code != CA_OK)
        return code;
    *body = malloc(out.size);
    if (*body == NULL)
        return client_no_memory(ca);
    memcpy(*body, out.data, out.size);
    *size = out.size;
    return CA_OK;
}

void ca_body_free(void *body)
{
    free(body);
}
