#include "protocol/tables/validators.h"

#include "protocol/log/tag.h"

#include <strings.h>

enum { NUMBERS = 2 };

_Static_assert(sizeof(struct validator) == 32 + 256 + 64 + 32 + 16, "rows have no padding");

static const char name_rule[] = "name: 1 to 32 of a-z, A-Z, 0-9, '.', '_' and '-'";
static const char url_rule[] =
    "url: http:// or https://, a host and a path, at most 255 characters without blanks, user, "
    "password and fragment";
static const char tag_rule[] =
    "tag: at most 64 bytes, a tag or PATH/* for all tags below a path; empty for every change";
static const char secret_rule[] = "secret: a name of 1 to 32 of a-z, A-Z, 0-9, '.', '_' and '-', "
                                  "not the secret itself; empty for none";
static const char timeout_rule[] = "timeout_ms: 50 to 3000";
static const char form_rule[] =
    "body: a msgpack map {name, url, tag, secret, timeout_ms, on_failure} of a validator";

/* In the order of struct validator. */
static const struct named_table_field fields[NUMBERS] = {
    {"timeout_ms", VALIDATOR_TIMEOUT_MS_MAX, timeout_rule},
    {"on_failure", VALIDATOR_FAILURE_ACCEPTS, "on_failure: 0 refuses the put, 1 accepts it"},
};

/* ---- the body ------------------------------------------------------------------------------- */

struct request {
    struct validator row;
    uint64_t numbers[NUMBERS];
    bool has_url, has_tag, has_secret;
};

/* Only what can stand in a request line. The host is looked up when it is called. */
static bool is_url(struct span text)
{
    const char *at = (const char *)text.data;
    size_t scheme = text.size > 7 && strncasecmp(at, "http://", 7) == 0    ? 7
                    : text.size > 8 && strncasecmp(at, "https://", 8) == 0 ? 8
                                                                           : 0;
    if (scheme == 0 || text.size > VALIDATOR_URL_MAX || strchr("/?:", at[scheme]) != NULL)
        return false;
    bool in_host = true;
    for (size_t i = scheme; i < text.size; i++) {
        in_host = in_host && at[i] != '/' && at[i] != '?';
        if (text.data[i] <= ' ' || text.data[i] >= 127 || strchr("#\"<>\\^`{|}", at[i]) != NULL ||
            (in_host && at[i] == '@'))
            return false;
    }
    return true;
}

static bool copy_text(const struct wire_value *value, char *to, size_t size)
{
    memset(to, 0, size);
    if (value->kind != WIRE_TEXT || value->bytes.size > size)
        return false;
    memcpy(to, value->bytes.data, value->bytes.size);
    return true;
}

static enum err read_url(const struct wire_value *value, struct request *request,
                         const char **detail)
{
    request->has_url = true;
    if (value->kind == WIRE_TEXT && value->bytes.size > VALIDATOR_URL_MAX)
        return named_table_refuse(ERR_LIMIT, url_rule, detail);
    return named_table_check(value->kind == WIRE_TEXT && is_url(value->bytes) &&
                                 copy_text(value, request->row.url, sizeof request->row.url),
                             url_rule, detail);
}

static enum err read_tag(const struct wire_value *value, struct request *request,
                         const char **detail)
{
    const char *reason;
    request->has_tag = true;
    if (value->kind == WIRE_TEXT && value->bytes.size > VALIDATOR_TAG_MAX)
        return named_table_refuse(ERR_LIMIT, tag_rule, detail);
    return named_table_check(copy_text(value, request->row.tag, sizeof request->row.tag) &&
                                 (value->bytes.size == 0 || tag_check_term(value->bytes, &reason)),
                             tag_rule, detail);
}

static enum err read_secret(const struct wire_value *value, struct request *request,
                            const char **detail)
{
    request->has_secret = true;
    bool is_empty = value->kind == WIRE_TEXT && value->bytes.size == 0;
    return named_table_check(
        is_empty || named_table_copy_name(value, request->row.secret, VALIDATOR_NAME_MAX),
        secret_rule, detail);
}

static enum err read_field(struct span key, const struct wire_value *value, void *body,
                           const char **detail)
{
    struct request *request = body;
    if (span_is(key, "name"))
        return named_table_check(
            named_table_copy_name(value, request->row.name, VALIDATOR_NAME_MAX), name_rule, detail);
    if (span_is(key, "url"))
        return read_url(value, request, detail);
    if (span_is(key, "tag"))
        return read_tag(value, request, detail);
    if (span_is(key, "secret"))
        return read_secret(value, request, detail);
    return named_table_set(fields, NUMBERS, key, value, request->numbers, detail);
}

static enum err read_body(struct span body, struct request *request, const char **detail)
{
    static const struct named_table_body form = {VALIDATORS_BODY_MAX, form_rule, read_field};
    *request = (struct request){.numbers = {VALIDATOR_UNCHANGED, VALIDATOR_UNCHANGED}};
    TRY(named_table_read_body(body, &form, request, detail));
    if (request->row.name[0] == '\0')
        return named_table_refuse(ERR_BAD_REQUEST, name_rule, detail);
    if (request->numbers[0] < VALIDATOR_TIMEOUT_MS_MIN)
        return named_table_refuse(ERR_LIMIT, timeout_rule, detail);
    return ERR_NONE;
}

/* ---- the table ------------------------------------------------------------------------------ */

/* False: only the name is given. */
static bool merge(const struct request *request, struct validator *row)
{
    if (request->has_url)
        memcpy(row->url, request->row.url, sizeof row->url);
    if (request->has_tag)
        memcpy(row->tag, request->row.tag, sizeof row->tag);
    if (request->has_secret)
        memcpy(row->secret, request->row.secret, sizeof row->secret);
    bool has_numbers = named_table_merge(request->numbers, NUMBERS, &row->timeout_ms);
    return has_numbers || request->has_url || request->has_tag || request->has_secret;
}

enum err validators_change(struct validators *table, struct span body)
{
    const struct named_table rows = NAMED_TABLE(table, name);
    struct request request;
    const char *detail;
    uint64_t slot;
    TRY(read_body(body, &request, &detail));
    bool known = named_table_find(&rows, request.row.name, &slot);
    struct validator row =
        known ? table->at[slot] : (struct validator){.timeout_ms = VALIDATOR_TIMEOUT_MS_DEFAULT};
    memcpy(row.name, request.row.name, sizeof row.name);
    if (!merge(&request, &row)) {
        if (!known)
            return ERR_NOT_FOUND;
        named_table_remove(&rows, slot);
        return ERR_NONE;
    }
    if (row.url[0] == '\0')
        return ERR_BAD_REQUEST;
    if (!known && table->count == VALIDATORS_MAX)
        return ERR_LIMIT;
    if (!known)
        named_table_insert(&rows, slot);
    table->at[slot] = row;
    return ERR_NONE;
}

enum err validators_check(struct span body, const char **detail)
{
    struct request request;
    return read_body(body, &request, detail);
}

const char *validators_explain(enum err err)
{
    switch (err) {
    case ERR_BAD_REQUEST:
        return "url: a new validator needs one";
    case ERR_LIMIT:
        return "there are 64 validators already, the maximum; remove one of those that `validator "
               "list` shows";
    case ERR_NOT_FOUND:
        return "no validator has this name; `validator list` shows them";
    default:
        return NULL;
    }
}

/* ---- encoding ------------------------------------------------------------------------------- */

struct span validators_save(const struct validators *table)
{
    return NAMED_TABLE_ROWS(table);
}

enum err validators_load(struct span saved, struct validators *table)
{
    return named_table_load(&NAMED_TABLE(table, name), saved);
}

static void pack_text(struct bytes *out, const char *name, struct span text)
{
    if (text.data == NULL)
        return;
    wire_pack_text(out, SPAN_TEXT(name));
    wire_pack_text(out, text);
}

void validators_encode_body(const struct validator_change *change, struct bytes *out)
{
    const uint64_t numbers[NUMBERS] = {change->timeout_ms, change->on_failure};
    uint32_t texts = 1u + (change->url.data != NULL) + (change->tag.data != NULL) +
                     (change->secret.data != NULL);
    wire_pack_map(out, texts + named_table_count_set(numbers, NUMBERS));
    pack_text(out, "name", change->name);
    pack_text(out, "url", change->url);
    pack_text(out, "tag", change->tag);
    pack_text(out, "secret", change->secret);
    named_table_pack(fields, NUMBERS, numbers, out);
}

void validators_encode(const struct validators *table, struct bytes *out)
{
    wire_pack_array(out, (uint32_t)table->count);
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct validator *row = &table->at[slot];
        const struct validator_change change = {
            .name = validator_name(row),
            .url = SPAN_TEXT(row->url),
            .tag = validator_tag(row),
            .secret = SPAN(row->secret, strnlen(row->secret, VALIDATOR_NAME_MAX)),
            .timeout_ms = row->timeout_ms,
            .on_failure = row->on_failure,
        };
        validators_encode_body(&change, out);
    }
}
