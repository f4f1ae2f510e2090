#include "gateway/http/consul_params.h"

#include "common/text.h"
#include "common/utf8.h"
#include "protocol/log/change.h"

#include <ctype.h>
#include <stdio.h>

/* ---- durations ------------------------------------------------------------------------------- */

static struct span take_run(struct span *rest, bool is_number)
{
    size_t size = 0;
    for (; size < rest->size; size++) {
        uint8_t byte = rest->data[size];
        if ((byte == '.' || (byte >= '0' && byte <= '9')) != is_number)
            break;
    }
    struct span run = SPAN(rest->data, size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return run;
}

/* Returns 0 for an unknown unit. */
static uint64_t unit_ns(struct span name)
{
    static const struct {
        const char *name;
        uint64_t ns;
    } units[] = {{"ns", 1},       {"us", 1000},      {"\u00b5s", 1000},  {"\u03bcs", 1000},
                 {"ms", 1000000}, {"s", 1000000000}, {"m", 60000000000}, {"h", 3600000000000}};
    for (size_t i = 0; i < COUNT_OF(units); i++)
        if (span_is(name, units[i].name))
            return units[i].ns;
    return 0;
}

/* Consumes one component of a duration, such as "1.5h", from `rest`, and adds its length to
 * `*total_ns`. Returns false if the component is malformed or the total overflows. */
static bool take_part(struct span *rest, uint64_t *total_ns)
{
    struct span fraction = take_run(rest, true);
    struct span whole = span_take_until(&fraction, '.');
    uint64_t unit = unit_ns(take_run(rest, false)), ns = 0, fraction_ns = 0;
    if (unit == 0 || whole.size + fraction.size == 0 || (whole.size > 0 && !parse_u64(whole, &ns)))
        return false;
    for (size_t at = fraction.size; at-- > 0;) {
        if (fraction.data[at] == '.')
            return false;
        fraction_ns = (fraction_ns + (uint64_t)(fraction.data[at] - '0') * unit) / 10;
    }
    if (ns > INT64_MAX / unit || ns * unit + fraction_ns > INT64_MAX - *total_ns)
        return false;
    *total_ns += ns * unit + fraction_ns;
    return true;
}

bool consul_duration_parse(struct span text, int64_t *ns)
{
    bool is_negative = span_starts_with(text, SPAN_TEXT("-"));
    uint64_t total_ns = 0;
    if (is_negative || span_starts_with(text, SPAN_TEXT("+")))
        text = SPAN(text.data + 1, text.size - 1);
    if (text.size == 0)
        return false;
    if (span_is(text, "0"))
        text.size = 0;
    while (text.size > 0)
        if (!take_part(&text, &total_ns))
            return false;
    *ns = is_negative ? -(int64_t)total_ns : (int64_t)total_ns;
    return true;
}

/* ---- the query ------------------------------------------------------------------------------- */

/* clang-format off */
enum name {
    RAW, RECURSE, KEYS, SEPARATOR, SEPERATOR, INDEX, WAIT, STALE, CONSISTENT, CACHED, MAX_STALE,
    FLAGS, CAS, ACQUIRE, RELEASE, DC, NS, PARTITION, TOKEN, PRETTY, NAME_COUNT
};

static const char *const names[NAME_COUNT] = {
    "raw", "recurse", "keys", "separator", "seperator", "index", "wait", "stale", "consistent",
    "cached", "max_stale", "flags", "cas", "acquire", "release", "dc", "ns", "partition", "token",
    "pretty",
};
/* clang-format on */

struct query {
    bool has[NAME_COUNT];
    struct span value[NAME_COUNT];
};

/* Reserves room for all decoded strings, so that spans into `texts` stay valid. */
static void reserve(struct bytes *texts, size_t encoded_size)
{
    bytes_reserve(texts, 2 * encoded_size + 8);
}

/* Splits and decodes `name=value`. Returns false if an escape is malformed. */
static bool decode_pair(struct span pair, struct bytes *texts, struct span *name,
                        struct span *value)
{
    struct span encoded_name = span_take_until(&pair, '=');
    return params_decode(encoded_name, true, texts, name) &&
           params_decode(pair, true, texts, value);
}

static void split(struct span text, struct bytes *texts, struct query *query)
{
    while (text.size > 0) {
        struct span pair = span_take_until(&text, '&'), name, value;
        if (pair.size == 0 || !decode_pair(pair, texts, &name, &value))
            continue;
        for (size_t i = 0; i < NAME_COUNT; i++)
            if (!query->has[i] && span_is(name, names[i])) {
                query->has[i] = true;
                query->value[i] = value;
            }
    }
}

static enum err reject(char *wrong, const char *reason)
{
    snprintf(wrong, PARAMS_WRONG_MAX, "%s", reason);
    return ERR_BAD_REQUEST;
}

static bool is_default(struct span name)
{
    return name.size == 0 || span_is(name, "default");
}

static enum err read_blocking(struct consul_params *params, const struct query *query, char *wrong)
{
    int64_t ns = 0;
    if (query->value[WAIT].size > 0 && !consul_duration_parse(query->value[WAIT], &ns))
        return reject(wrong, "Invalid wait time");
    if (query->value[INDEX].size > 0 && !parse_u64(query->value[INDEX], &params->index))
        return reject(wrong, "Invalid index");
    params->wait_ms =
        ns > 0 ? min_u64(((uint64_t)ns + 999999) / 1000000, CONSUL_WAIT_MAX_MS) : params->wait_ms;
    return ERR_NONE;
}

/* Reads the consistency parameters. A positive `max_stale` permits a stale read but does not
 * require one, so the gateway performs a linearizable read. */
static enum err read_consistency(struct consul_params *params, const struct query *query,
                                 char *wrong)
{
    int64_t ns = 0;
    struct span max_stale = query->value[MAX_STALE];
    if (max_stale.size > 0 && !consul_duration_parse(max_stale, &ns)) {
        snprintf(wrong, PARAMS_WRONG_MAX, "Invalid max_stale value \"%.64s\"", max_stale.data);
        return ERR_BAD_REQUEST;
    }
    if ((query->has[STALE] || ns > 0) && query->has[CONSISTENT])
        return reject(wrong, "Cannot specify ?stale with ?consistent, conflicting semantics.");
    if (query->has[CACHED] && query->has[CONSISTENT])
        return reject(wrong, "Cannot specify ?cached with ?consistent, conflicting semantics.");
    params->stale = query->has[STALE] && ns <= 0;
    return ERR_NONE;
}

static enum err read_get(struct consul_params *params, const struct query *query, char *wrong)
{
    params->raw = query->has[RAW];
    params->keys = query->has[KEYS];
    params->recurse = query->has[RECURSE];
    params->separator = query->value[query->has[SEPARATOR] ? SEPARATOR : SEPERATOR];
    if (params->key.size == 0 && !params->keys && !params->recurse)
        return reject(wrong, "Missing key name");
    return ERR_NONE;
}

static enum err read_cas(struct consul_params *params, const struct query *query, char *wrong)
{
    params->has_cas = query->has[CAS];
    if (params->has_cas && !parse_u64(query->value[CAS], &params->cas))
        return reject(wrong, "Invalid cas: it must be a whole number below 2^64");
    return ERR_NONE;
}

static enum err read_put(struct consul_params *params, const struct query *query, char *wrong)
{
    if (params->key.size == 0)
        return reject(wrong, "Missing key name");
    if (query->has[CAS] + query->has[ACQUIRE] + query->has[RELEASE] > 1)
        return reject(wrong, "Conflicting flags: use only one of cas, acquire and release");
    if (query->has[FLAGS] && !parse_u64(query->value[FLAGS], &params->flags))
        return reject(wrong, "Invalid flags: they must be a whole number below 2^64");
    params->has_acquire = query->has[ACQUIRE];
    params->acquire = query->value[ACQUIRE];
    params->has_release = query->has[RELEASE];
    params->release = query->value[RELEASE];
    return read_cas(params, query, wrong);
}

static enum err read_delete(struct consul_params *params, const struct query *query, char *wrong)
{
    params->recurse = query->has[RECURSE];
    if (params->recurse && query->has[CAS])
        return reject(wrong, "Conflicting flags: use only one of cas and recurse");
    if (params->key.size == 0 && !params->recurse)
        return reject(wrong, "Missing key name");
    return read_cas(params, query, wrong);
}

/* ---- the path -------------------------------------------------------------------------------- */

const char *consul_key_normalize(struct span *key)
{
    while (key->size > 0 && key->data[0] == '/')
        *key = SPAN(key->data + 1, key->size - 1);
    if (key->size > CHANGE_KEY_MAX)
        return "Invalid key: it has more than 1024 bytes";
    if (!utf8_is_valid(*key) || (key->size > 0 && memchr(key->data, 0, key->size) != NULL))
        return "Invalid key: it must be UTF-8 without NUL";
    return NULL;
}

static enum err read_path(struct consul_params *params, const struct route *route, struct span path,
                          char *wrong)
{
    size_t fixed = min_u64(strcspn(route->path, "*"), path.size);
    if (!params_decode(SPAN(path.data + fixed, path.size - fixed), false, &params->texts,
                       &params->key))
        return reject(wrong, "Invalid path: write a percent sign as %25");
    for (size_t at = 0; at < params->key.size; at++)
        if (params->key.data[at] < ' ' || params->key.data[at] == 0x7f)
            return reject(wrong, "Invalid path: it has a control character");
    const char *reason = consul_key_normalize(&params->key);
    return reason != NULL ? reject(wrong, reason) : ERR_NONE;
}

static bool is_clean(struct span key)
{
    while (key.size > 0) {
        struct span segment = span_take_until(&key, '/');
        if (segment.size == 0 || span_is(segment, ".") || span_is(segment, ".."))
            return false;
    }
    return true;
}

static void append_segment(struct bytes *path, struct span segment)
{
    bytes_append(path, "/", 1);
    for (size_t at = 0; at < segment.size; at++) {
        char escape[4];
        if (isalnum(segment.data[at]) || strchr("-._~$&+,:;=@", segment.data[at]) != NULL)
            bytes_append(path, segment.data + at, 1);
        else
            bytes_append(path, escape, (size_t)snprintf(escape, 4, "%%%02X", segment.data[at]));
    }
}

static void append_clean(struct bytes *path, struct span rest)
{
    while (rest.size > 0) {
        struct span segment = span_take_until(&rest, '/');
        if (span_is(segment, ".."))
            while (path->size > 0 && path->data[--path->size] != '/')
                continue;
        else if (segment.size > 0 && !span_is(segment, "."))
            append_segment(path, segment);
    }
}

static void clean(struct consul_params *params, const struct route *route)
{
    append_clean(&params->clean_path, SPAN(route->path, strcspn(route->path, "*")));
    append_clean(&params->clean_path, params->key);
    if (params->clean_path.size == 0 || span_ends_with(params->key, SPAN_TEXT("/")))
        bytes_append(&params->clean_path, "/", 1);
}

static enum err read_options(struct consul_params *params, const struct query *query, char *wrong)
{
    TRY(read_consistency(params, query, wrong));
    return read_blocking(params, query, wrong);
}

enum err consul_params_read(struct consul_params *params, const struct route *route,
                            struct span path, struct span query, char wrong[PARAMS_WRONG_MAX])
{
    struct query given = {0};
    reserve(&params->texts, path.size + query.size);
    TRY(read_path(params, route, path, wrong));
    if (!is_clean(params->key)) {
        clean(params, route);
        return ERR_NONE;
    }
    split(query, &params->texts, &given);
    params->pretty = given.has[PRETTY];
    if (route->takes == CONSUL_TAKES_NOTHING)
        return ERR_NONE;
    if (!is_default(given.value[NS]) || !is_default(given.value[PARTITION]))
        return reject(wrong, "Invalid ns or partition: only default exists");
    params->datacenter = given.value[DC];
    params->wait_ms = CONSUL_WAIT_DEFAULT_MS;
    if (route->takes == CONSUL_TAKES_DC)
        return ERR_NONE;
    if (route->name == ROUTE_consul_txn) {
        if (read_options(params, &given, wrong) != ERR_NONE)
            bytes_append_string(&params->read_error, SPAN_TEXT(wrong));
        return ERR_NONE;
    }
    TRY(read_options(params, &given, wrong));
    if (route->name == ROUTE_consul_kv_put)
        return read_put(params, &given, wrong);
    if (route->name == ROUTE_consul_kv_delete)
        return read_delete(params, &given, wrong);
    if (route->name == ROUTE_consul_kv_get || route->name == ROUTE_consul_kv_root)
        return read_get(params, &given, wrong);
    return ERR_NONE;
}

void consul_params_close(struct consul_params *params)
{
    bytes_close(&params->clean_path);
    bytes_close(&params->read_error);
    bytes_close(&params->texts);
    *params = (struct consul_params){0};
}

void consul_params_token(struct span query, struct bytes *token)
{
    SCOPED(bytes) texts = {0};
    struct query given = {0};
    reserve(&texts, query.size);
    split(query, &texts, &given);
    bytes_append_span(token, given.value[TOKEN]);
}
