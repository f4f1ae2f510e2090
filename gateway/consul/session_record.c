#include "gateway/consul/session_record.h"

#include "common/text.h"
#include "common/utf8.h"
#include "gateway/consul/fields.h"
#include "gateway/consul/layout.h"
#include "gateway/http/consul_params.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define SECOND_NS    INT64_C(1000000000)
#define TTL_MAX_NS   (86400 * SECOND_NS)
#define DELAY_NS     (15 * SECOND_NS)
#define DELAY_MAX_NS (60 * SECOND_NS)
/* Delays up to this length count as no delay, because clients request a very short delay when they
 * want none. */
#define DELAY_SHORT_NS (SECOND_NS / 100)
#define NODE_CHECK     "serfHealth"

enum { DELAY_SECONDS_BELOW = 1000, QUOTED_MAX = 64, NODE_NAME_MAX = 255 };

struct settings {
    struct bytes name, node, behavior, ttl;
    const char *default_node;
    int64_t delay_ns;
    bool has_node_check, lists_service_checks, has_other_check;
};

static void settings_close(struct settings *settings)
{
    bytes_close(&settings->name);
    bytes_close(&settings->node);
    bytes_close(&settings->behavior);
    bytes_close(&settings->ttl);
}

__attribute__((format(printf, 3, 4))) static enum err fail(char wrong[SESSION_WRONG_MAX],
                                                           enum err err, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(wrong, SESSION_WRONG_MAX, format, list);
    va_end(list);
    return err;
}

/* Returns `text` without surrounding whitespace if it is a JSON object, or else an empty span. */
static struct span object_of(struct span text)
{
    struct json_fault fault;
    bool is_object = json_check(text, &fault) && json_trim(text).data[0] == '{';
    return is_object ? json_trim(text) : (struct span){0};
}

/* ---- reading a request ----------------------------------------------------------------------- */

static bool read_number(struct span value, int64_t *number)
{
    char text[QUOTED_MAX], *end;
    if (!span_to_string(text, sizeof text, value))
        return false;
    double real = strtod(text, &end);
    if (*end != '\0' || !(real > -9e18 && real < 9e18))
        return false;
    *number = (int64_t)real;
    return true;
}

/* Reads LockDelay, which is a duration string or a number of nanoseconds. A value below
 * DELAY_SECONDS_BELOW is interpreted as seconds. Returns false if the field is invalid. */
static bool read_delay(struct span object, int64_t *delay_ns)
{
    SCOPED(bytes) text = {0};
    struct span value = consul_field(object, "LockDelay");
    if (value.size == 0)
        return true;
    if (value.data[0] == '"'
            ? !json_decode_text(value, &text) || !consul_duration_parse(bytes_span(&text), delay_ns)
            : !read_number(value, delay_ns))
        return false;
    if (*delay_ns < DELAY_SECONDS_BELOW && __builtin_mul_overflow(*delay_ns, SECOND_NS, delay_ns))
        *delay_ns = 0;
    return true;
}

/* Reads the field Checks or NodeChecks, and returns false if it is malformed. An empty list in
 * either field removes the session's default health check, NODE_CHECK. */
static bool read_node_checks(struct span list, struct settings *settings)
{
    struct span item;
    bool is_empty = true;
    if (list.size == 0)
        return true;
    if (list.data[0] != '[')
        return false;
    for (; json_next_item(&list, &item); is_empty = false) {
        SCOPED(bytes) name = {0};
        if (item.data[0] != '"' || !json_decode_text(item, &name))
            return false;
        settings->has_other_check |= !span_is(bytes_span(&name), NODE_CHECK);
    }
    settings->has_node_check &= !is_empty;
    return true;
}

static bool read_service_checks(struct span list, struct settings *settings)
{
    struct span item;
    settings->lists_service_checks = list.size > 0;
    if (list.size == 0 || list.data[0] != '[')
        return list.size == 0;
    settings->has_other_check |= json_next_item(&list, &item);
    return true;
}

/* Reads the fields of the request into `settings`. Returns an error message if a field is invalid,
 * or NULL on success. */
static const char *read_fields(struct span object, struct settings *settings)
{
    if (!consul_field_text(object, "Name", &settings->name) ||
        !consul_field_text(object, "Node", &settings->node) ||
        !consul_field_text(object, "Behavior", &settings->behavior) ||
        !consul_field_text(object, "TTL", &settings->ttl))
        return "Name, Node, Behavior and TTL must be strings";
    if (!read_delay(object, &settings->delay_ns))
        return "LockDelay must be a duration such as 15s, or a number";
    if (!read_node_checks(consul_field(object, "Checks"), settings) ||
        !read_node_checks(consul_field(object, "NodeChecks"), settings) ||
        !read_service_checks(consul_field(object, "ServiceChecks"), settings))
        return "Checks, NodeChecks and ServiceChecks must be arrays of checks";
    if (consul_field(object, "Node").size == 0)
        bytes_assign(&settings->node, SPAN_TEXT(settings->default_node));
    if (settings->behavior.size == 0)
        bytes_assign(&settings->behavior, SPAN_TEXT("release"));
    return NULL;
}

static enum err read_body(struct span body, struct settings *settings,
                          char wrong[SESSION_WRONG_MAX])
{
    struct json_fault fault;
    struct span value = consul_first_value(body, &fault), object = object_of(value);
    bool is_empty = body.size == 0 || span_is(value, "null");
    const char *reason = is_empty || object.size > 0 ? read_fields(object, settings)
                                                     : "the body must be a JSON object";
    return reason == NULL ? ERR_NONE
                          : fail(wrong, ERR_BAD_REQUEST, "Request decode failed: %s", reason);
}

static enum err check_ttl(struct span ttl, char wrong[SESSION_WRONG_MAX])
{
    int64_t ttl_ns = 0;
    if (ttl.size > 0 && (ttl.size > QUOTED_MAX || !consul_duration_parse(ttl, &ttl_ns)))
        return fail(wrong, ERR_CONFIG, "Session TTL '%.*s' invalid: use a duration such as 15s",
                    (int)min_u64(ttl.size, QUOTED_MAX), ttl.data);
    if (ttl_ns != 0 && (ttl_ns < SECOND_NS || ttl_ns > TTL_MAX_NS))
        return fail(wrong, ERR_CONFIG, "Invalid Session TTL '%lld', must be between [1s=24h0m0s]",
                    (long long)ttl_ns);
    return ERR_NONE;
}

static enum err check_settings(const struct settings *settings, char wrong[SESSION_WRONG_MAX])
{
    struct span behavior = bytes_span(&settings->behavior);
    if (settings->node.size == 0)
        return fail(wrong, ERR_CONFIG, "Must provide Node");
    if (!span_is(behavior, "release") && !span_is(behavior, "delete"))
        return fail(wrong, ERR_CONFIG, "Invalid Behavior setting '%.*s'",
                    (int)min_u64(behavior.size, QUOTED_MAX), behavior.data);
    TRY(check_ttl(bytes_span(&settings->ttl), wrong));
    if (!session_record_is_node_name(bytes_span(&settings->node)))
        return fail(wrong, ERR_LIMIT, "the name of a node may have at most %d bytes",
                    NODE_NAME_MAX);
    if (settings->has_other_check)
        return fail(wrong, ERR_UNSUPPORTED, "A session with a check other than " NODE_CHECK);
    if (settings->name.size > SESSION_NAME_MAX)
        return fail(wrong, ERR_LIMIT, "the name of a session may have at most %d bytes",
                    SESSION_NAME_MAX);
    return ERR_NONE;
}

enum err session_record_encode(struct span body, const char *node, const struct rights *rights,
                               struct bytes *record, char wrong[SESSION_WRONG_MAX])
{
    SCOPED(settings)
    settings = {.default_node = node, .delay_ns = DELAY_NS, .has_node_check = true};
    struct json_out json = {.to = record};
    char delay[U64_DIGITS_MAX + 2];
    TRY(read_body(body, &settings, wrong));
    TRY(check_settings(&settings, wrong));
    snprintf(delay, sizeof delay, "%lld", (long long)settings.delay_ns);
    json_out_begin(&json, NULL, '{');
    json_out_text(&json, "Name", bytes_span(&settings.name));
    json_out_text(&json, "Node", bytes_span(&settings.node));
    json_out_literal(&json, "LockDelay", delay);
    json_out_text(&json, "Behavior", bytes_span(&settings.behavior));
    json_out_text(&json, "TTL", bytes_span(&settings.ttl));
    json_out_literal(&json, "NodeChecks", settings.has_node_check ? "[\"" NODE_CHECK "\"]" : "[]");
    json_out_literal(&json, "ServiceChecks", settings.lists_service_checks ? "[]" : "null");
    if (rights != NULL)
        json_out_string(&json, "Token", rights->name);
    json_out_end(&json, '}');
    return ERR_NONE;
}

/* ---- reading a record ------------------------------------------------------------------------ */

static bool has_text(struct span object, const char *name, const char *wanted)
{
    SCOPED(bytes) text = {0};
    return consul_field_text(object, name, &text) && span_is(bytes_span(&text), wanted);
}

bool session_record_allows(struct span record, const struct rights *rights)
{
    return rights == NULL || rights->write.all ||
           has_text(object_of(record), "Token", rights->name);
}

static uint64_t seconds_rounded_up(int64_t ns)
{
    return (uint64_t)((ns + SECOND_NS - 1) / SECOND_NS);
}

/* A session expires only after twice its TTL, because Consul's sessions do so and clients rely on
 * the extra time. */
struct session_terms session_record_terms(struct span record)
{
    SCOPED(bytes) ttl = {0};
    struct span object = object_of(record);
    struct session_terms terms = {.deletes = has_text(object, "Behavior", "delete")};
    int64_t ttl_ns, delay_ns = DELAY_NS;
    if (consul_field_text(object, "TTL", &ttl) &&
        consul_duration_parse(bytes_span(&ttl), &ttl_ns) && ttl_ns > 0 && ttl_ns <= TTL_MAX_NS)
        terms.life_s = seconds_rounded_up(2 * ttl_ns);
    if (read_delay(object, &delay_ns) && delay_ns > DELAY_SHORT_NS)
        terms.delay_s = seconds_rounded_up(delay_ns < DELAY_MAX_NS ? delay_ns : DELAY_MAX_NS);
    return terms;
}

void session_record_write(struct json_out *json, struct span id, struct span record,
                          uint64_t change_id)
{
    static const char *const shown[] = {"Name", "Node",       "LockDelay",    "Behavior",
                                        "TTL",  "NodeChecks", "ServiceChecks"};
    struct span object = object_of(record);
    json_out_begin(json, NULL, '{');
    json_out_text(json, "ID", id);
    for (size_t i = 0; i < COUNT_OF(shown); i++) {
        struct span value = consul_field(object, shown[i]);
        bytes_append_span(json_out_value(json, shown[i]),
                          value.size > 0 ? value : SPAN_TEXT("null"));
    }
    json_out_number(json, "CreateIndex", consul_index_of(change_id));
    json_out_number(json, "ModifyIndex", consul_index_of(change_id));
    json_out_end(json, '}');
}

bool session_record_is_node_name(struct span name)
{
    return name.size > 0 && name.size <= NODE_NAME_MAX && utf8_is_valid(name);
}

bool session_record_has_node(struct span record, struct span name)
{
    SCOPED(bytes) node = {0};
    return consul_field_text(object_of(record), "Node", &node) && node.size == name.size &&
           name.size > 0 &&
           strncasecmp((const char *)node.data, (const char *)name.data, name.size) == 0;
}
