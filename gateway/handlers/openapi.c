#include "gateway/handlers/openapi.h"

#include "common/json_out.h"
#include "common/text.h"
#include "common/version.h"
#include "gateway/cluster/gateway.h"

#include <ctype.h>
#include <stdio.h>

enum presence { OPTIONAL, REQUIRED };

/* The contents of schemas.def. A row whose `type` is NULL begins a schema, and the rows after it
 * are the fields of that schema. */
static const struct row {
    const char *name, *type;
    enum presence presence;
    const char *sentence;
} rows[] = {
#define SCHEMA(name, sentence)                {#name, NULL, OPTIONAL, sentence},
#define FIELD(name, type, presence, sentence) {name, type, presence, sentence},
#include "gateway/http/schemas.def"
};

static const struct {
    const char *request, *reply;
} bodies[ROUTE_COUNT] = {
#define BODIES(route, request, reply) [ROUTE_##route] = {request, reply},
#include "gateway/http/routes.def"
};

/* ---- schemas --------------------------------------------------------------------------------- */

static void write_enum(struct json_out *json, struct span rest)
{
    json_out_string(json, "type", "string");
    json_out_begin(json, "enum", '[');
    while (rest.size > 0)
        json_out_text(json, NULL, span_take_until(&rest, '|'));
    json_out_end(json, ']');
}

static void write_simple_type(struct json_out *json, struct span type)
{
    char reference[80];
    if (isupper(type.data[0])) {
        snprintf(reference, sizeof reference, "#/components/schemas/%.*s", (int)type.size,
                 (const char *)type.data);
        json_out_string(json, "$ref", reference);
    } else if (memchr(type.data, '|', type.size) != NULL) {
        write_enum(json, type);
    } else if (span_is(type, "base64") || span_is(type, "binary")) {
        json_out_string(json, "type", "string");
        json_out_string(json, "format", span_is(type, "base64") ? "byte" : "binary");
    } else if (!span_is(type, "any")) {
        json_out_text(json, "type", type);
    }
    if (span_is(type, "integer"))
        json_out_string(json, "format", "int64");
}

/* Writes the JSON Schema keywords that describe `type` into the current JSON object. */
static void write_type(struct json_out *json, const char *type)
{
    size_t size = strcspn(type, "[{");
    if (type[size] == '\0') {
        write_simple_type(json, SPAN(type, size));
        return;
    }
    json_out_string(json, "type", type[size] == '[' ? "array" : "object");
    json_out_begin(json, type[size] == '[' ? "items" : "additionalProperties", '{');
    write_simple_type(json, SPAN(type, size));
    json_out_end(json, '}');
}

static void write_schema(struct json_out *json, const struct row *schema, const struct row *end)
{
    bool has_required = false;
    json_out_begin(json, schema->name, '{');
    json_out_string(json, "type", "object");
    json_out_string(json, "description", schema->sentence);
    json_out_begin(json, "properties", '{');
    for (const struct row *field = schema + 1; field < end; field++) {
        json_out_begin(json, field->name, '{');
        write_type(json, field->type);
        if (field->sentence[0] != '\0')
            json_out_string(json, "description", field->sentence);
        json_out_end(json, '}');
        has_required = has_required || field->presence == REQUIRED;
    }
    json_out_end(json, '}');
    if (has_required) {
        json_out_begin(json, "required", '[');
        for (const struct row *field = schema + 1; field < end; field++)
            if (field->presence == REQUIRED)
                json_out_string(json, NULL, field->name);
        json_out_end(json, ']');
    }
    json_out_end(json, '}');
}

static void write_components(struct json_out *json)
{
    json_out_begin(json, "components", '{');
    json_out_literal(json, "securitySchemes",
                     "{\"token\": {\"type\": \"http\", \"scheme\": \"bearer\"}}");
    json_out_begin(json, "schemas", '{');
    for (size_t begin = 0, end = 1; end <= COUNT_OF(rows); end++)
        if (end == COUNT_OF(rows) || rows[end].type == NULL) {
            write_schema(json, rows + begin, rows + end);
            begin = end;
        }
    json_out_end(json, '}');
    json_out_end(json, '}');
}

/* ---- parameters ------------------------------------------------------------------------------ */

/* Begins the JSON objects of a parameter and its schema. end_parameter closes both. */
static void begin_parameter(struct json_out *json, const char *name, const char *in,
                            enum presence presence, const char *sentence)
{
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", name);
    json_out_string(json, "in", in);
    json_out_flag(json, "required", presence == REQUIRED);
    json_out_string(json, "description", sentence);
    json_out_begin(json, "schema", '{');
}

static void end_parameter(struct json_out *json, const char *type)
{
    write_type(json, type);
    json_out_end(json, '}');
    json_out_end(json, '}');
}

static void write_query_parameter(struct json_out *json, const struct param *param,
                                  bool is_required)
{
    static const char *const types[] = {[PARAM_IS_NUMBER] = "integer",
                                        [PARAM_IS_FLAG] = "boolean",
                                        [PARAM_IS_TEXT] = "string",
                                        [PARAM_IS_TIME] = "string",
                                        [PARAM_IS_LIST] = "string[]"};
    begin_parameter(json, param->name, "query", is_required ? REQUIRED : OPTIONAL, param->sentence);
    if (param->kind == PARAM_IS_NUMBER)
        json_out_number(json, "minimum", 0);
    if (param->kind == PARAM_IS_NUMBER && param->max < INT64_MAX)
        json_out_number(json, "maximum", param->max);
    end_parameter(json, types[param->kind]);
}

static void write_header(struct json_out *json, const char *name, const char *sentence)
{
    begin_parameter(json, name, "header", OPTIONAL, sentence);
    end_parameter(json, "string");
}

static bool returns_etag(const struct route *route)
{
    return route->name == ROUTE_key_read || route->name == ROUTE_change_data;
}

static bool names_consumer(const struct route *route)
{
    return route->name == ROUTE_consumer_report || route->name == ROUTE_consumer_remove;
}

/* Returns the parameter name for the placeholder # or * in the route's path, or NULL if the path
 * has no placeholder. */
static const char *path_parameter(const struct route *route)
{
    if (strchr(route->path, '#') != NULL || route->name == ROUTE_member)
        return "id";
    if (strchr(route->path, '*') == NULL)
        return NULL;
    if (names_consumer(route))
        return "name";
    return bodies[route->name].reply != NULL ? "key" : "file";
}

static void write_parameters(struct json_out *json, const struct route *route)
{
    json_out_begin(json, "parameters", '[');
    if (path_parameter(route) != NULL) {
        bool is_number = strchr(route->path, '#') != NULL;
        begin_parameter(json, path_parameter(route), "path", REQUIRED,
                        is_number ? "the id of a change"
                                  : "the rest of the path; slashes may be percent-encoded");
        end_parameter(json, is_number ? "integer" : "string");
    }
    for (int slot = 0; slot < PARAM_COUNT; slot++)
        if ((route->params >> slot & 1) != 0)
            write_query_parameter(json, &param_table[slot],
                                  (route_required_params[route->name] >> slot & 1) != 0);
    if (route->name == ROUTE_follow || route->name == ROUTE_follow_ack) {
        begin_parameter(json, "Last-Event-ID", "header",
                        route_is_write(route) ? REQUIRED : OPTIONAL,
                        "the id of the last event that the client has handled");
        end_parameter(json, "string");
        if (route->name == ROUTE_follow)
            write_header(json, "Changeagent-Stored",
                         "true if a worker's id is from a store that has survived its process");
    } else if (route_is_write(route) && !names_consumer(route) &&
               route->name != ROUTE_release_abort)
        write_header(json, "Idempotency-Key",
                     "a write that is repeated with the same value takes effect once");
    if (returns_etag(route) || route->name == ROUTE_key_write || route->name == ROUTE_key_delete) {
        write_header(
            json, "If-Match",
            "only if the ETag, or its id in quotes, is one of these; *: if the key exists");
        write_header(json, "If-None-Match",
                     "only if the ETag is none of these; *: if the key does not exist");
    }
    json_out_end(json, ']');
}

/* ---- operations ------------------------------------------------------------------------------ */

static void write_content(struct json_out *json, const char *body)
{
    bool is_json = strchr(body, '/') == NULL;
    json_out_begin(json, "content", '{');
    json_out_begin(json, is_json ? "application/json" : body, '{');
    json_out_begin(json, "schema", '{');
    write_type(json, is_json ? body : string_starts_with(body, "text/") ? "string" : "binary");
    json_out_end(json, '}');
    json_out_end(json, '}');
    json_out_end(json, '}');
}

static void write_responses(struct json_out *json, const struct route *route)
{
    const char *reply = bodies[route->name].reply;
    json_out_begin(json, "responses", '{');
    json_out_begin(json, "200", '{');
    json_out_string(json, "description", "Success.");
    if (returns_etag(route))
        json_out_literal(json, "headers", "{\"ETag\": {\"schema\": {\"type\": \"string\"}}}");
    write_content(json, reply != NULL ? reply : "*/*");
    json_out_end(json, '}');
    if (returns_etag(route))
        json_out_literal(json, "304", "{\"description\": \"If-None-Match names the ETag.\"}");
    json_out_begin(json, "default", '{');
    json_out_string(json, "description", "The request failed.");
    write_content(json, "Error");
    json_out_end(json, '}');
    json_out_end(json, '}');
}

static void write_operation(struct json_out *json, const struct route *route)
{
    static const char *const names[] = {
#define ROUTE(name, method, path, right, params, sentence) #name,
#include "gateway/http/routes.def"
    };
    char method[8] = "";
    for (size_t i = 0; route->method[i] != '\0' && i < sizeof method - 1; i++)
        method[i] = (char)tolower((unsigned char)route->method[i]);
    json_out_begin(json, method, '{');
    json_out_string(json, "operationId", names[route->name]);
    json_out_string(json, "summary", route->sentence);
    json_out_literal(json, "security", route->right == RIGHT_NONE ? "[]" : "[{\"token\": []}, {}]");
    write_parameters(json, route);
    if (bodies[route->name].request != NULL) {
        json_out_begin(json, "requestBody", '{');
        json_out_flag(json, "required", !names_consumer(route));
        write_content(json, bodies[route->name].request);
        json_out_end(json, '}');
    }
    write_responses(json, route);
    json_out_end(json, '}');
}

static bool is_first_of_path(size_t slot)
{
    for (size_t i = 0; i < slot; i++)
        if (strcmp(route_table[i].path, route_table[slot].path) == 0)
            return false;
    return true;
}

static void write_path(struct json_out *json, const struct route *route)
{
    char path[128];
    size_t size = strcspn(route->path, "#*");
    if (route->path[size] != '\0')
        snprintf(path, sizeof path, "%.*s{%s}%s", (int)size, route->path, path_parameter(route),
                 route->path + size + 1);
    json_out_begin(json, route->path[size] != '\0' ? path : route->path, '{');
    for (size_t i = 0; i < ROUTE_COUNT; i++)
        if (strcmp(route_table[i].path, route->path) == 0)
            write_operation(json, &route_table[i]);
    json_out_end(json, '}');
}

enum http_next openapi_start(struct http_request *request)
{
    struct json_out json = {.to = &request->reply.body, .indented = true};
    const char *prefix = request->gateway->prefix;
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "openapi", "3.0.3");
    json_out_begin(&json, "info", '{');
    json_out_string(&json, "title", "changeagent gateway");
    json_out_string(&json, "version", version_text);
    json_out_end(&json, '}');
    json_out_begin(&json, "servers", '[');
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "url", *prefix != '\0' ? prefix : "/");
    json_out_end(&json, '}');
    json_out_end(&json, ']');
    json_out_begin(&json, "paths", '{');
    for (size_t i = 0; i < ROUTE_COUNT; i++)
        if (!route_table[i].is_consul && is_first_of_path(i))
            write_path(&json, &route_table[i]);
    json_out_end(&json, '}');
    write_components(&json);
    json_out_end_line(&json, '}');
    return HTTP_REPLY;
}
