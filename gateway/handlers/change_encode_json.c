#include "gateway/handlers/change_encode_json.h"

#include "common/json_scan.h"
#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/row_header.h"
#include "protocol/export/change_json.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"

#include <stdio.h>

/* Collects the encoded changes before the put body is written. The body begins with the number of
 * changes and the required feature level, which are known only after all changes are encoded. */
struct encoder {
    const struct encode_options *options;
    struct bytes changes;
    uint32_t count;
    bool has_ttl;
};

static void encoder_close(struct encoder *encoder)
{
    bytes_close(&encoder->changes);
}

static uint32_t add_header(struct bytes *pairs, const char *name, struct span value)
{
    if (value.size == 0)
        return 0;
    wire_pack_text(pairs, SPAN_TEXT(name));
    wire_pack_text(pairs, value);
    return 1;
}

void change_encode_headers(const struct change *change, const struct encode_options *options,
                           struct bytes *out)
{
    SCOPED(bytes) pairs = {0};
    struct wire_value map, name, value;
    struct span headers = change->headers;
    uint64_t ttl_s = change->removes ? 0 : options->ttl_s;
    char digits[U64_DIGITS_MAX];
    uint32_t count = 0;
    bool has_map = headers.size > 0 && wire_next(&headers, &map);
    while (has_map && wire_next(&headers, &name) && wire_next(&headers, &value)) {
        if (span_is(name.bytes, TOKEN_HEADER) || (ttl_s > 0 && span_is(name.bytes, TTL_HEADER)) ||
            (options->mark != NULL && span_is(name.bytes, PRIVATE_HEADER)) ||
            (options->message != NULL &&
             (span_is(name.bytes, MESSAGE_HEADER) || row_header_is_of_rollback(name.bytes))))
            continue;
        wire_pack_text(&pairs, name.bytes);
        wire_pack_text(&pairs, value.bytes);
        count++;
    }
    if (options->message != NULL)
        count += add_header(&pairs, MESSAGE_HEADER, *options->message);
    if (options->mark != NULL)
        count += add_header(&pairs, PRIVATE_HEADER, SPAN_TEXT(options->mark));
    if (options->rights != NULL)
        count += add_header(&pairs, TOKEN_HEADER, SPAN_TEXT(options->rights->name));
    if (ttl_s > 0)
        count += add_header(&pairs, TTL_HEADER, SPAN(digits, format_u64(ttl_s, digits)));
    if (count == 0)
        return;
    wire_pack_map(out, count);
    bytes_append_span(out, bytes_span(&pairs));
}

enum err change_encode_allow(const struct change *change, const struct rights *rights,
                             char wrong[ENCODE_WRONG_MAX])
{
    if (rights == NULL || terms_let_write(&rights->write, change) ||
        key_prefixes_let_write(&rights->write_keys, &rights->write, change))
        return ERR_NONE;
    snprintf(wrong, ENCODE_WRONG_MAX,
             "the token %s may not write this: its --write must cover each tag and the key; a tag "
             "is required, except for a deletion without data or a key within its --write-keys",
             rights->name);
    return ERR_DENIED;
}

static enum err add_change(struct encoder *encoder, const struct change *change,
                           char wrong[ENCODE_WRONG_MAX])
{
    SCOPED(bytes) headers = {0};
    struct change own = *change;
    const struct encode_options *options = encoder->options;
    TRY(change_encode_allow(change, options->rights, wrong));
    change_encode_headers(change, options, &headers);
    own.headers = bytes_span(&headers);
    const char *reason = ttl_check(&own);
    if (reason != NULL) {
        snprintf(wrong, ENCODE_WRONG_MAX, "%s", reason);
        return ERR_BAD_REQUEST;
    }
    encoder->has_ttl |= ttl_of(&own) > 0;
    encoder->count++;
    change_body_add(&encoder->changes, &own);
    return ERR_NONE;
}

/* Writes the put body. If a change has a TTL, the body requires the cluster feature level
 * CHANGE_LEVEL_KEYS, as in the libraries, because a retry must have the same body. */
static void write_body(const struct encoder *encoder, struct bytes *body)
{
    const struct change_terms terms = {.expect = encoder->options->expect,
                                       .feature_level = encoder->has_ttl ? CHANGE_LEVEL_KEYS : 0};
    change_body_begin_on(body, &terms, encoder->count);
    bytes_append_span(body, bytes_span(&encoder->changes));
}

static bool is_ignored(struct span name, struct span value)
{
    static const char *const names[] = {"\"_id\"", "\"_ts\"", "\"writer\"", "\"unchecked\""};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (span_is(name, names[i]))
            return true;
    return span_is(value, "null");
}

/* Rejects a JSON object if change_json_read ignores all of its fields, as in {"_id":1}. The client
 * presumably wanted to store the object itself as data, but the resulting change would be empty. */
static enum err check_used(struct span object, char wrong[ENCODE_WRONG_MAX])
{
    struct span name, value, ignored = {0};
    while (json_next_member(&object, &name, &value)) {
        if (!is_ignored(name, value))
            return ERR_NONE;
        ignored = ignored.size == 0 ? name : ignored;
    }
    snprintf(wrong, ENCODE_WRONG_MAX,
             "the field %.*s is ignored in a change, and nothing else is left to store; to store "
             "the object, send it as {\"data\":…}",
             (int)ignored.size, ignored.data);
    return ERR_BAD_REQUEST;
}

static enum err encode_one(struct encoder *encoder, struct span value, char wrong[ENCODE_WRONG_MAX])
{
    SCOPED(change_json) json = {0};
    TRY(change_json_read(&json, value, wrong));
    if (json.change.data.size == 0)
        TRY(check_used(value, wrong));
    return add_change(encoder, &json.change, wrong);
}

/* Sets `list` to the array in {"changes":[…]}, or to an empty span if `text` is a single change. */
static enum err find_list(struct span text, struct span *list, char wrong[ENCODE_WRONG_MAX])
{
    struct span rest = text, name, value;
    uint32_t others = 0;
    *list = (struct span){0};
    while (text.data[0] == '{' && json_next_member(&rest, &name, &value)) {
        if (span_is(name, "\"changes\"") && list->size == 0)
            *list = value;
        else
            others++;
    }
    if (list->size == 0 || (list->data[0] == '[' && others == 0))
        return ERR_NONE;
    snprintf(wrong, ENCODE_WRONG_MAX, "%s",
             others > 0 ? "changes: cannot be combined with other fields; put them into each change"
                        : "changes: must be an array of changes");
    return ERR_BAD_REQUEST;
}

static enum err encode_list(struct encoder *encoder, struct span list, char wrong[ENCODE_WRONG_MAX])
{
    struct span rest = list, item;
    uint32_t count = 0, at = 0;
    while (json_next_item(&rest, &item))
        count++;
    if (count == 0 || count > CHANGES_MAX) {
        snprintf(wrong, ENCODE_WRONG_MAX, "changes: must have 1 to %d, and has %u", CHANGES_MAX,
                 count);
        return count == 0 ? ERR_BAD_REQUEST : ERR_LIMIT;
    }
    for (rest = list; json_next_item(&rest, &item); at++) {
        char reason[ENCODE_WRONG_MAX];
        enum err err = encode_one(encoder, item, reason);
        if (err != ERR_NONE) {
            snprintf(wrong, ENCODE_WRONG_MAX, "changes[%u]: %.480s", at, reason);
            return err;
        }
    }
    return ERR_NONE;
}

/* Checks and trims `text`, and sets `list` as find_list does. */
static enum err check_text(struct span *text, struct span *list, char wrong[ENCODE_WRONG_MAX])
{
    struct json_fault fault;
    *text = utf8_without_bom(*text);
    if (!json_check_changes(*text, &fault)) {
        snprintf(wrong, ENCODE_WRONG_MAX, "the body is not JSON: %s (byte %zu)", fault.wrong,
                 fault.at + 1);
        return ERR_BAD_REQUEST;
    }
    *text = json_trim(*text);
    return find_list(*text, list, wrong);
}

enum err change_encode_json(struct span text, const struct encode_options *options,
                            struct bytes *body, char wrong[ENCODE_WRONG_MAX])
{
    SCOPED(encoder) encoder = {.options = options};
    struct span list;
    TRY(check_text(&text, &list, wrong));
    TRY(list.size > 0 ? encode_list(&encoder, list, wrong) : encode_one(&encoder, text, wrong));
    write_body(&encoder, body);
    return ERR_NONE;
}

enum err change_encode_first_key(struct span text, struct bytes *key, char wrong[ENCODE_WRONG_MAX])
{
    SCOPED(change_json) json = {0};
    struct span list;
    TRY(check_text(&text, &list, wrong));
    if (list.size > 0 && !json_next_item(&list, &text))
        return ERR_NONE;
    TRY(change_json_read(&json, text, wrong));
    bytes_append_span(key, json.change.key);
    return ERR_NONE;
}

enum err change_encode_one(const struct change *change, const struct encode_options *options,
                           struct bytes *body, char wrong[ENCODE_WRONG_MAX])
{
    SCOPED(encoder) encoder = {.options = options};
    TRY(add_change(&encoder, change, wrong));
    write_body(&encoder, body);
    return ERR_NONE;
}
