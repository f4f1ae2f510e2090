#include "protocol/tables/checkpoint_record.h"

#include "common/hash.h"
#include "protocol/log/cursor.h"
#include "protocol/tables/table.h"
#include "protocol/log/tag.h"
#include "protocol/wire.h"

#define NUMBER_MAX (UINT64_C(1) << 60)

enum { HISTORY_DIGITS = 16 };

/* ---- values ---------------------------------------------------------------------------------- */

static bool is_scope(const struct wire_value *value)
{
    const char *reason;
    return value->kind == WIRE_TEXT &&
           (span_is(value->bytes, "*") || tag_check_term(value->bytes, &reason));
}

static bool is_name(const struct wire_value *value)
{
    char name[CHECKPOINT_NAME_MAX];
    return table_parse_name(value, name, sizeof name) == ERR_NONE;
}

static bool is_history(const struct wire_value *value)
{
    uint64_t history;
    return value->kind == WIRE_TEXT && cursor_parse_history(value->bytes, &history);
}

static bool begins_with(struct span text, const char *start)
{
    size_t size = strlen(start);
    return text.size > size && memcmp(text.data, start, size) == 0;
}

/* Validates the base URL of the checkpoint files. The URL must have no query, because file names
 * are appended to it, and no password, because every client can see it. */
static bool is_url(const struct wire_value *value)
{
    struct span url = value->bytes;
    if (value->kind != WIRE_TEXT)
        return false;
    for (size_t i = 0; i < url.size; i++)
        if (url.data[i] <= ' ' || url.data[i] >= 127 || strchr("?#\"<>\\", url.data[i]) != NULL)
            return false;
    if (begins_with(url, "file://"))
        return url.data[7] == '/';
    size_t host = begins_with(url, "http://") ? 7 : begins_with(url, "https://") ? 8 : 0;
    if (host == 0 || url.data[host] == '/')
        return false;
    const uint8_t *slash = memchr(url.data + host, '/', url.size - host);
    size_t end = slash != NULL ? (size_t)(slash - url.data) : url.size;
    return memchr(url.data + host, '@', end - host) == NULL;
}

static bool is_hash(const struct wire_value *value)
{
    return value->kind == WIRE_BIN && value->bytes.size == HASH_SIZE;
}

/* ---- fields ---------------------------------------------------------------------------------- */

enum { OF_START = 1, OF_END = 2, OF_DROP = 4, OF_ALL = 8, IS_OPTIONAL = 16 };

/* `min` and `max` limit the value of a number, or the length of a string in bytes. */
struct field {
    const char *name;
    size_t offset;
    uint32_t kinds; /* the kinds of record that have this field (OF_*) */
    uint64_t min, max;
    bool (*is_valid)(const struct wire_value *value); /* NULL for a numeric field */
    const char *rule;
};

#define AT(field) #field, offsetof(struct checkpoint_record, field)
#define ANY_KIND  (OF_START | OF_END | OF_DROP | OF_ALL)

static const struct field fields[] = {
    {AT(scope), ANY_KIND, 1, CHECKPOINT_SCOPE_MAX, is_scope,
     "scope: must be *, a tag, or PATH/*; at most 64 bytes"},
    {AT(start), OF_START, 1, NUMBER_MAX, NULL, "start: must be the id of a change, 1 or more"},
    {AT(end), OF_END, 1, NUMBER_MAX, NULL, "end: must be the id of a change, 1 or more"},
    {AT(drop), OF_DROP, 1, NUMBER_MAX, NULL, "drop: must be the id of a checkpoint, 1 or more"},
    {AT(after), OF_START, 0, NUMBER_MAX, NULL,
     "after: must be the id of the newest checkpoint of the scope, or 0 if there is none"},
    {AT(by), OF_START | OF_END, 1, CHECKPOINT_NAME_MAX, is_name,
     "by: must be 1 to 32 characters from a-z, A-Z, 0-9, '.', '_' and '-'"},
    {AT(takeover_s), OF_START, 1, CHECKPOINT_TAKEOVER_S_MAX, NULL,
     "takeover_s: must be 1 to 86400 seconds (a day)"},
    {AT(hold_s), OF_START | OF_END, 0, CHECKPOINT_HOLD_S_MAX, NULL,
     "hold_s: must be at most 5184000 seconds (60 days)"},
    {AT(exact), OF_START | IS_OPTIONAL, 1, 1, NULL, "exact: must be 1"},
    {AT(history), OF_END, HISTORY_DIGITS, HISTORY_DIGITS, is_history,
     "history: must be the history of the log, as 16 lowercase hex digits"},
    {AT(newest), OF_END, 0, NUMBER_MAX, NULL,
     "newest: must be the newest change of the scope up to `end`, or 0 if there is none"},
    {AT(url), OF_END, 1, CHECKPOINT_URL_MAX, is_url,
     "url: must begin with file:///, http:// or https://, at most 304 bytes, without password, "
     "query and fragment"},
    {AT(bytes), OF_END, 1, NUMBER_MAX, NULL, "bytes: must be the size of the file"},
    {AT(rows), OF_END, 0, NUMBER_MAX, NULL, "rows: must be the number of keys in the file"},
    {AT(sha256), OF_END, HASH_SIZE, HASH_SIZE, is_hash,
     "sha256: must be the SHA-256 of the file, 32 bytes"},
    {AT(hash), OF_END, HASH_SIZE, HASH_SIZE, is_hash,
     "hash: must be the change hash at `end`, 32 bytes"},
};

static const char form_rule[] = "body: must be a msgpack map with scope, and start, end, drop or "
                                "none of them (docs/internals/protocol.md)";

static enum err fail(enum err err, const char *sentence, const char **detail)
{
    *detail = sentence;
    return err;
}

static enum err read_value(const struct field *field, const struct wire_value *value,
                           struct checkpoint_record *record, const char **detail)
{
    void *at = (uint8_t *)record + field->offset;
    bool is_number = field->is_valid == NULL;
    uint64_t size = is_number ? value->number : value->bytes.size;
    if (is_number ? value->kind != WIRE_U64 : value->kind != WIRE_TEXT && value->kind != WIRE_BIN)
        return fail(ERR_BAD_REQUEST, field->rule, detail);
    if (size > field->max)
        return fail(ERR_LIMIT, field->rule, detail);
    if (size < field->min || (!is_number && !field->is_valid(value)))
        return fail(ERR_BAD_REQUEST, field->rule, detail);
    if (is_number)
        *(uint64_t *)at = value->number;
    else
        *(struct span *)at = value->bytes;
    return ERR_NONE;
}

/* Reads one key and its value into the record, and sets the bit of that field in `*seen`. */
static enum err read_pair(struct span *rest, struct checkpoint_record *record, uint32_t *seen,
                          const char **detail)
{
    struct wire_value key, value;
    if (!wire_next(rest, &key) || key.kind != WIRE_TEXT || !wire_next(rest, &value))
        return fail(ERR_BAD_REQUEST, form_rule, detail);
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        if (span_is(key.bytes, fields[i].name)) {
            *seen |= 1u << i;
            return read_value(&fields[i], &value, record, detail);
        }
    return fail(ERR_BAD_REQUEST, form_rule, detail);
}

static uint32_t kind_of(const struct checkpoint_record *record)
{
    return (record->start ? OF_START : 0) | (record->end ? OF_END : 0) |
           (record->drop ? OF_DROP : 0);
}

enum err checkpoint_record_decode(struct span body, struct checkpoint_record *record,
                                  const char **detail)
{
    struct span rest = body;
    struct wire_value map;
    uint32_t seen = 0;
    *record = (struct checkpoint_record){0};
    if (body.size > CHECKPOINT_BODY_MAX || wire_check(body) != ERR_NONE ||
        !wire_next(&rest, &map) || map.kind != WIRE_MAP)
        return fail(ERR_BAD_REQUEST, form_rule, detail);
    for (uint64_t i = 0; i < map.number; i++)
        TRY(read_pair(&rest, record, &seen, detail));
    uint32_t kind = kind_of(record) != 0 ? kind_of(record) : OF_ALL;
    if ((kind & (kind - 1)) != 0)
        return fail(ERR_BAD_REQUEST, form_rule, detail);
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        bool belongs = fields[i].kinds & kind, is_there = seen & (1u << i);
        if (is_there != belongs && (is_there || (fields[i].kinds & IS_OPTIONAL) == 0))
            return fail(ERR_BAD_REQUEST, is_there ? form_rule : fields[i].rule, detail);
    }
    if (record->newest > record->end)
        return fail(ERR_BAD_REQUEST, "newest: must be at most `end`", detail);
    return ERR_NONE;
}

static bool is_encoded(const struct checkpoint_record *record, const struct field *field)
{
    uint32_t kind = kind_of(record) != 0 ? kind_of(record) : OF_ALL;
    return (field->kinds & kind) != 0 && ((field->kinds & IS_OPTIONAL) == 0 || record->exact != 0);
}

void checkpoint_record_encode(const struct checkpoint_record *record, struct bytes *out)
{
    uint32_t pairs = 0;
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        pairs += is_encoded(record, &fields[i]);
    wire_pack_map(out, pairs);
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        const void *at = (const uint8_t *)record + fields[i].offset;
        if (!is_encoded(record, &fields[i]))
            continue;
        wire_pack_text(out, SPAN_TEXT(fields[i].name));
        if (fields[i].is_valid == NULL)
            wire_pack_u64(out, *(const uint64_t *)at);
        else if (fields[i].is_valid == is_hash)
            wire_pack_bin(out, *(const struct span *)at);
        else
            wire_pack_text(out, *(const struct span *)at);
    }
}
