#include "protocol/export/change_json.h"

#include "common/text.h"
#include "common/time_parse.h"
#include "common/json_scan.h"
#include "protocol/wire.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- writing --------------------------------------------------------------------------------- */

void change_json_tags(struct json_out *json, const struct texts *tags)
{
    json_out_begin(json, "tags", '[');
    for (uint32_t i = 0; i < tags->count; i++)
        json_out_text(json, NULL, tags->at[i]);
    json_out_end(json, ']');
}

void change_json_headers(struct json_out *json, const char *name, struct span headers)
{
    struct wire_value map, header, value;
    bool has_map = wire_next(&headers, &map);
    json_out_begin(json, name, '{');
    while (has_map && wire_next(&headers, &header) && wire_next(&headers, &value)) {
        json_out_name(json, header.bytes);
        json_out_text(json, NULL, value.bytes);
    }
    json_out_end(json, '}');
}

static bool has_headers(struct span headers)
{
    struct wire_value map;
    return headers.size > 0 && wire_next(&headers, &map) && map.number > 0;
}

static bool ends_with(struct span text, const char *end)
{
    size_t size = strlen(end);
    return text.size >= size &&
           strncasecmp((const char *)text.data + text.size - size, end, size) == 0;
}

/* Returns true for content types such as application/json, text/json and application/problem+json,
 * with or without parameters. */
static bool is_json_type(struct span ctype)
{
    struct span type = json_trim(span_take_until(&ctype, ';'));
    return ends_with(type, "/json") || ends_with(type, "+json");
}

bool change_json_is_json(struct span ctype, struct span data)
{
    struct json_fault fault;
    return (ctype.size == 0 || is_json_type(ctype)) && json_check(data, &fault);
}

/* Appends JSON with its line breaks replaced by spaces. This is safe, because valid JSON has line
 * breaks only between tokens. */
static void add_json(struct bytes *out, struct span data)
{
    size_t from = out->size;
    bytes_append_span(out, data);
    for (size_t at = from; at < out->size; at++)
        if (out->data[at] == '\n' || out->data[at] == '\r')
            out->data[at] = ' ';
}

void change_json_metadata(struct json_out *json, uint64_t id, uint64_t ts,
                          const struct change *change)
{
    if (id != 0)
        json_out_number(json, "_id", id);
    if (ts != 0)
        json_out_number(json, "_ts", ts);
    if (change->type != 0)
        json_out_number(json, "type", change->type);
    if (change->has_key)
        json_out_text(json, "key", change->key);
    if (change->removes)
        json_out_flag(json, "delete", true);
    if (change->tags.count > 0)
        change_json_tags(json, &change->tags);
    if (has_headers(change->headers))
        change_json_headers(json, "headers", change->headers);
    if (change->ctype.size > 0)
        json_out_text(json, "ctype", change->ctype);
    if (change->writer.size == 16)
        json_out_hex(json, "writer", change->writer);
    if (change->unchecked)
        json_out_flag(json, "unchecked", true);
}

struct span change_json_write(uint64_t id, uint64_t ts, const struct change *change,
                              struct bytes *out)
{
    struct json_out json = {.to = out};
    json_out_begin(&json, NULL, '{');
    change_json_metadata(&json, id, ts, change);
    bool is_json = change_json_is_json(change->ctype, change->data);
    if (is_json)
        add_json(json_out_value(&json, "data"), change->data);
    else
        json_out_data(&json, "data_text", "data_base64", change->data);
    json_out_end(&json, '}');
    return is_json ? change->data : (struct span){0};
}

void change_json_write_exact(struct span object, struct span json_data, struct bytes *out)
{
    if (json_data.size == 0) {
        bytes_append_span(out, object);
        return;
    }
    bytes_append(out, object.data, object.size - json_data.size - strlen("\"data\":}"));
    bytes_append_span(out, SPAN_TEXT("\"data_text\":"));
    json_out_text(&(struct json_out){.to = out}, NULL, json_data);
    bytes_append(out, "}", 1);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* The input formats that change_json.h describes, as bit flags. */
enum dialect {
    HTTP = 1,
    IMPORT = 2,
    DUMP = 4,
    NEW = HTTP | IMPORT,
    LINES = IMPORT | DUMP,
    ALL = 7
};

/* The fields of a line in a dump or import file are checked in this order. */
enum field {
    FIELD_ID,
    FIELD_TS,
    FIELD_TIME,
    FIELD_TYPE,
    FIELD_HASH,
    FIELD_TAGS,
    FIELD_HEADERS,
    FIELD_HEADERS_BASE64,
    FIELD_DELETE,
    FIELD_KEY,
    FIELD_CTYPE,
    FIELD_DATA,
    FIELD_DATA_TEXT,
    FIELD_DATA_BASE64,
    FIELD_HTTP_ID,
    FIELD_HTTP_TS,
    FIELD_WRITER,
    FIELD_UNCHECKED,
    FIELD_CURSOR,
    FIELD_COUNT
};

struct reader {
    struct change_json *json;
    char *wrong;
    enum dialect dialect;
    struct span values[FIELD_COUNT]; /* empty if the field is absent */
    bool is_explained; /* `wrong` already holds a more specific message than the field's `rule` */
    bool has_escaped_name; /* `_id` or `data` is spelled with an escape sequence */
};

__attribute__((format(printf, 3, 4))) static enum err refuse(struct reader *reader, enum err err,
                                                             const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(reader->wrong, CHANGE_JSON_WRONG_MAX, format, list);
    va_end(list);
    return err;
}

static bool has(const struct reader *reader, enum field field)
{
    return reader->values[field].size > 0;
}

/* Decodes a JSON string into `texts`, followed by a NUL. reserve_texts has reserved the memory, so
 * earlier strings do not move. */
static enum err take_text(struct reader *reader, const char *name, struct span value,
                          struct span *text)
{
    struct bytes *texts = &reader->json->texts;
    size_t from = texts->size;
    if (value.data[0] != '"')
        return refuse(reader, ERR_BAD_REQUEST, "%s must be a string in quotes", name);
    reader->is_explained = !json_decode_text(value, texts);
    if (reader->is_explained)
        return refuse(reader, ERR_BAD_REQUEST,
                      "%s has half of a surrogate pair, as in \\ud800, which is not a character",
                      name);
    *text = SPAN(texts->data + from, texts->size - from);
    bytes_append(texts, "", 1);
    return ERR_NONE;
}

static enum err take_base64(struct reader *reader, const char *name, struct span value,
                            struct span *decoded)
{
    struct bytes *texts = &reader->json->texts;
    struct span text = {0};
    TRY(take_text(reader, name, value, &text));
    size_t from = texts->size;
    if (!base64_decode(text, texts))
        return refuse(reader, ERR_BAD_REQUEST, "%s must be Base64 with padding, as in \"aGVsbG8=\"",
                      name);
    *decoded = SPAN(texts->data + from, texts->size - from);
    return ERR_NONE;
}

static bool read_number(const struct reader *reader, struct span value, uint64_t *number)
{
    return (parse_u64(value, number) && *number <= INT64_MAX) ||
           (reader->dialect != HTTP && span_is(value, "-0"));
}

static enum err take_id(struct reader *reader, struct span value)
{
    uint64_t *id = &reader->json->change.id;
    return read_number(reader, value, id) && *id > 0 ? ERR_NONE : ERR_BAD_REQUEST;
}

static enum err take_ts(struct reader *reader, struct span value)
{
    return read_number(reader, value, &reader->json->change.ts) ? ERR_NONE : ERR_BAD_REQUEST;
}

static enum err take_time(struct reader *reader, struct span value)
{
    char unused[TIME_PARSE_WRONG_MAX];
    TRY(take_text(reader, "time", value, &value));
    return isdigit(value.data[0]) &&
                   time_parse((const char *)value.data, 0, &reader->json->change.ts, unused)
               ? ERR_NONE
               : ERR_BAD_REQUEST;
}

static enum err take_hash(struct reader *reader, struct span value)
{
    struct change_json *json = reader->json;
    TRY(take_text(reader, "hash", value, &value));
    json->change.hash = SPAN(json->hash, HASH_SIZE);
    return hex_decode_lowercase(value, json->hash, HASH_SIZE) ? ERR_NONE : ERR_BAD_REQUEST;
}

static enum err take_type(struct reader *reader, struct span value)
{
    if (!read_number(reader, value, &reader->json->change.type))
        return refuse(reader, ERR_BAD_REQUEST,
                      "type must be a whole number from 0 to 9223372036854775807");
    return ERR_NONE;
}

static enum err take_key(struct reader *reader, struct span value)
{
    reader->json->change.has_key = true;
    return take_text(reader, "key", value, &reader->json->change.key);
}

static enum err take_delete(struct reader *reader, struct span value)
{
    reader->json->change.removes = span_is(value, "true");
    if (reader->dialect != DUMP && !span_is(value, "true") && !span_is(value, "false"))
        return refuse(reader, ERR_BAD_REQUEST, "delete must be true or false");
    return ERR_NONE;
}

static enum err take_tags(struct reader *reader, struct span value)
{
    struct texts *tags = &reader->json->change.tags;
    struct span tag;
    if (value.data[0] != '[')
        return refuse(reader, ERR_BAD_REQUEST, "tags must be an array of strings, as in [\"app\"]");
    while (json_next_item(&value, &tag)) {
        if (tags->count == CHANGE_TAGS_MAX)
            return refuse(reader, ERR_LIMIT, "tags: a change can have at most %d", CHANGE_TAGS_MAX);
        TRY(take_text(reader, "each of tags", tag, &tags->at[tags->count]));
        tags->count++;
    }
    return ERR_NONE;
}

static enum err take_headers(struct reader *reader, struct span value)
{
    struct bytes *texts = &reader->json->texts;
    struct span rest = value, name, text;
    uint32_t count = 0;
    if (value.data[0] != '{')
        return refuse(reader, ERR_BAD_REQUEST, "headers must be an object of strings");
    while (json_next_member(&rest, &name, &text))
        count++;
    SCOPED(bytes) map = {0};
    wire_pack_map(&map, count);
    for (rest = value; json_next_member(&rest, &name, &text);) {
        TRY(take_text(reader, "each name of headers", name, &name));
        TRY(take_text(reader, "each value of headers", text, &text));
        wire_pack_text(&map, name);
        wire_pack_text(&map, text);
    }
    reader->is_explained =
        reader->dialect != HTTP && wire_check_request(bytes_span(&map)) != ERR_NONE;
    if (reader->is_explained)
        return refuse(reader, ERR_BAD_REQUEST, "a header appears twice, or there are too many");
    size_t from = texts->size;
    bytes_append_span(texts, bytes_span(&map));
    /* In a dump or import file, an empty header map is preserved, because the map is part of the
     * change's hash. */
    bool is_kept = count > 0 || reader->dialect != HTTP;
    reader->json->change.headers = SPAN(texts->data + from, is_kept ? map.size : 0);
    return ERR_NONE;
}

static enum err take_headers_base64(struct reader *reader, struct span value)
{
    return take_base64(reader, "headers_base64", value, &reader->json->change.headers);
}

static enum err take_ctype(struct reader *reader, struct span value)
{
    return take_text(reader, "ctype", value, &reader->json->change.ctype);
}

/* Reads the field `data`. When a line of a file is parsed, the data is copied, because the caller
 * reuses the line's memory. */
static enum err take_data(struct reader *reader, struct span value)
{
    struct change_json *json = reader->json;
    bool is_from_gateway = has(reader, FIELD_HTTP_ID) && !reader->has_escaped_name;
    if (reader->dialect == DUMP ||
        (reader->dialect == IMPORT && value.data[0] == '"' && !is_from_gateway))
        return take_text(reader, "data", value, &json->change.data);
    json->change.data = value;
    if (reader->dialect == IMPORT) {
        json->change.data.data = json->texts.data + json->texts.size;
        bytes_append_span(&json->texts, value);
    }
    return ERR_NONE;
}

static enum err take_data_text(struct reader *reader, struct span value)
{
    return take_text(reader, "data_text", value, &reader->json->change.data);
}

static enum err take_data_base64(struct reader *reader, struct span value)
{
    return take_base64(reader, "data_base64", value, &reader->json->change.data);
}

#define HEADERS_RULE "headers must be an object of strings, or be given as headers_base64"
#define DATA_RULE    "data or data_base64 must be a string"

/* clang-format off */
static const struct {
    const char *name;
    /* Two sets of input formats. The formats in `known` accept the field. Of these, the formats in
     * `used` parse its value, and the others ignore it. */
    enum dialect known, used;
    enum err (*take)(struct reader *reader, struct span value);
    const char *rule; /* the error message if the field is invalid in a line of a file */
} fields[FIELD_COUNT] = {
    [FIELD_ID]             = {"id",             LINES, DUMP,  take_id,             "id must be a number of at least 1"},
    [FIELD_TS]             = {"ts",             LINES, DUMP,  take_ts,             "ts must be a number"},
    [FIELD_TIME]           = {"time",           LINES, DUMP,  take_time,           "time must be a string such as 2026-12-18T14:00:00.000000000Z"},
    [FIELD_TYPE]           = {"type",           ALL,   ALL,   take_type,           "type must be a number"},
    [FIELD_HASH]           = {"hash",           LINES, DUMP,  take_hash,           "hash must have 64 hex digits"},
    [FIELD_TAGS]           = {"tags",           ALL,   ALL,   take_tags,           "tags must be a list of at most 64 strings"},
    [FIELD_HEADERS]        = {"headers",        ALL,   ALL,   take_headers,        HEADERS_RULE},
    [FIELD_HEADERS_BASE64] = {"headers_base64", LINES, LINES, take_headers_base64, HEADERS_RULE},
    [FIELD_DELETE]         = {"delete",         ALL,   ALL,   take_delete,         "delete must be true or false"},
    [FIELD_KEY]            = {"key",            ALL,   ALL,   take_key,            "key and ctype must be strings"},
    [FIELD_CTYPE]          = {"ctype",          ALL,   ALL,   take_ctype,          "key and ctype must be strings"},
    [FIELD_DATA]           = {"data",           ALL,   ALL,   take_data,           DATA_RULE},
    [FIELD_DATA_TEXT]      = {"data_text",      NEW,   ALL,   take_data_text,      "data_text must be a string"},
    [FIELD_DATA_BASE64]    = {"data_base64",    ALL,   ALL,   take_data_base64,    "data_base64 must be a string in base64, with padding"},
    [FIELD_HTTP_ID]        = {"_id",            ALL,   0,     NULL,                NULL},
    [FIELD_HTTP_TS]        = {"_ts",            ALL,   0,     NULL,                NULL},
    [FIELD_WRITER]         = {"writer",         ALL,   0,     NULL,                NULL},
    [FIELD_UNCHECKED]      = {"unchecked",      ALL,   0,     NULL,                NULL},
    [FIELD_CURSOR]         = {"cursor",         LINES, 0,     NULL,                NULL},
};
/* clang-format on */

static struct span unquoted(struct span quoted)
{
    return SPAN(quoted.data + 1, quoted.size - 2);
}

/* Returns FIELD_COUNT if the dialect has no such field. */
static enum field find_field(enum dialect dialect, struct span name)
{
    enum field field = 0;
    while (field < FIELD_COUNT &&
           ((fields[field].known & dialect) == 0 || !span_is(name, fields[field].name)))
        field++;
    return field;
}

static int count_data_fields(const struct reader *reader)
{
    return has(reader, FIELD_DATA) + has(reader, FIELD_DATA_TEXT) + has(reader, FIELD_DATA_BASE64);
}

/* ---- reading the body of a request ----------------------------------------------------------- */

static bool has_field(struct span object)
{
    struct span name, value;
    while (json_next_member(&object, &name, &value))
        if (find_field(HTTP, unquoted(name)) < FIELD_COUNT)
            return true;
    return false;
}

static enum err take_member(struct reader *reader, struct span name, struct span value)
{
    enum field field = find_field(HTTP, unquoted(name));
    if (field == FIELD_COUNT)
        return refuse(reader, ERR_BAD_REQUEST,
                      "a change has no field %.*s; put your own fields into data",
                      (int)min_u64(name.size, 100), name.data);
    if (has(reader, field))
        return refuse(reader, ERR_BAD_REQUEST, "%s stands twice", fields[field].name);
    reader->values[field] = value;
    if (count_data_fields(reader) > 1)
        return refuse(reader, ERR_BAD_REQUEST,
                      "data, data_text and data_base64 cannot be combined: give one of them");
    bool is_absent = span_is(value, "null") && field != FIELD_DATA;
    return fields[field].take == NULL || is_absent ? ERR_NONE : fields[field].take(reader, value);
}

/* Reserves memory for all decoded strings. This takes up to twice the size of the input, because
 * headers and Base64 values are stored both as strings and in their final form. */
static void reserve_texts(struct change_json *json, struct span input)
{
    bytes_reserve(&json->texts, 2 * input.size + 16);
}

enum err change_json_read(struct change_json *json, struct span value,
                          char wrong[CHANGE_JSON_WRONG_MAX])
{
    struct reader reader = {.json = json, .wrong = wrong, .dialect = HTTP};
    struct span rest = json_trim(value), name;
    *wrong = '\0';
    if (rest.data[0] != '{' || !has_field(rest)) {
        json->change.data = rest;
        return ERR_NONE;
    }
    reserve_texts(json, value);
    while (json_next_member(&rest, &name, &value))
        TRY(take_member(&reader, name, value));
    if (json->change.removes && !json->change.has_key)
        return refuse(&reader, ERR_BAD_REQUEST, "delete needs a key");
    return ERR_NONE;
}

/* ---- reading a line of a file ---------------------------------------------------------------- */

/* Returns the number of leading digits. strspn stays within the input, because the value is
 * followed by at least the closing brace of its object. */
static size_t count_digits(struct span value)
{
    return value.size > 0 ? strspn((const char *)value.data, "0123456789") : 0;
}

static enum err collect_values(struct reader *reader, struct span object)
{
    struct span quoted, value, name = {0}, unknown = {0};
    while (json_next_member(&object, &quoted, &value)) {
        TRY(take_text(reader, "a name", quoted, &name));
        enum field field = find_field(reader->dialect, name);
        if ((field == FIELD_HTTP_ID || field == FIELD_DATA) && name.size != unquoted(quoted).size)
            reader->has_escaped_name = true;
        if (field < FIELD_COUNT && has(reader, field))
            return refuse(reader, ERR_BAD_REQUEST, "the field \"%s\" appears twice", name.data);
        if (field < FIELD_COUNT)
            reader->values[field] = value;
        else if (unknown.data == NULL)
            unknown = name;
    }
    if (unknown.data == NULL || reader->dialect == DUMP)
        return ERR_NONE;
    if (span_is(unknown, "size") && has(reader, FIELD_ID))
        return refuse(reader, ERR_BAD_REQUEST,
                      "it has the size of its data instead of the data; list the changes without "
                      "--headers-only");
    return refuse(reader, ERR_BAD_REQUEST,
                  "a change has no '%.64s'; put your own fields into \"data\", or use "
                  "changeagent-convert for the export of another system",
                  unknown.data);
}

static enum err choose_for_import(struct reader *reader)
{
    for (enum field field = 0; field < FIELD_COUNT; field++)
        if (field != FIELD_DATA && field != FIELD_HTTP_ID && span_is(reader->values[field], "null"))
            reader->values[field].size = 0;
    if (has(reader, FIELD_HEADERS) && has(reader, FIELD_HEADERS_BASE64))
        return refuse(reader, ERR_BAD_REQUEST, "give only one of headers or headers_base64");
    if (count_data_fields(reader) > 1)
        return refuse(reader, ERR_BAD_REQUEST, "give only one of data_text, data or data_base64");
    return ERR_NONE;
}

/* Chooses between the alternative fields of a dump line. `ts` is used only if `time` is missing, as
 * in dumps of older versions. */
static enum err choose_for_dump(struct reader *reader)
{
    struct span *ts = &reader->values[FIELD_TS];
    if (has(reader, FIELD_HEADERS))
        reader->values[FIELD_HEADERS_BASE64].size = 0;
    if (has(reader, FIELD_TIME))
        ts->size = 0;
    else if (count_digits(*ts) > 0 && count_digits(*ts) < ts->size)
        return refuse(reader, ERR_BAD_REQUEST, "ts was rounded by another program");
    return count_data_fields(reader) <= 1 ? ERR_NONE : refuse(reader, ERR_BAD_REQUEST, DATA_RULE);
}

static bool is_required(const struct reader *reader, enum field field)
{
    return reader->dialect == DUMP &&
           (field == FIELD_ID || field == FIELD_TYPE || field == FIELD_HASH ||
            field == FIELD_TAGS || (field == FIELD_TS && !has(reader, FIELD_TIME)) ||
            (field == FIELD_DATA && !has(reader, FIELD_DATA_BASE64)));
}

static enum err take_field(struct reader *reader, enum field field)
{
    struct span value = reader->values[field];
    bool is_used = value.size > 0 && (fields[field].used & reader->dialect) != 0;
    if (is_used ? fields[field].take(reader, value) == ERR_NONE : !is_required(reader, field))
        return ERR_NONE;
    if (reader->is_explained)
        return ERR_BAD_REQUEST;
    bool is_number = field == FIELD_ID || field == FIELD_TS || field == FIELD_TYPE;
    if (is_number && value.size > 1 && count_digits(value) == value.size)
        return refuse(reader, ERR_BAD_REQUEST, "the number %.*s is too large",
                      (int)min_u64(value.size, 100), value.data);
    return refuse(reader, ERR_BAD_REQUEST, "%s", fields[field].rule);
}

enum err change_json_read_line(struct change_json *json, struct span object, bool is_dump,
                               char wrong[CHANGE_JSON_WRONG_MAX])
{
    struct reader reader = {.json = json, .wrong = wrong, .dialect = is_dump ? DUMP : IMPORT};
    *wrong = '\0';
    reserve_texts(json, object);
    TRY(collect_values(&reader, object));
    TRY(is_dump ? choose_for_dump(&reader) : choose_for_import(&reader));
    for (enum field field = 0; field < FIELD_COUNT; field++)
        TRY(take_field(&reader, field));
    return ERR_NONE;
}

void change_json_close(struct change_json *json)
{
    bytes_close(&json->texts);
    *json = (struct change_json){0};
}
