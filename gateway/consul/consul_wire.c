#include "gateway/consul/consul_wire.h"

#include "common/json_scan.h"
#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    TEXT_MAX = 1200,
    /* Larger replies are not indented, because that would block the thread that serves all
     * clients. */
    INDENTED_BYTES_MAX = 1 << 20,
};

/* Appends text, with spaces in place of control characters and invalid UTF-8. An error may quote
 * the request or a validator, and must still be one line of UTF-8. */
static void append_line(struct bytes *body, struct span text)
{
    while (text.size > 0) {
        size_t size = utf8_first_size(text);
        if (size == 0 || text.data[0] < ' ' || text.data[0] == 0x7f)
            bytes_append(body, " ", size = 1);
        else
            bytes_append(body, text.data, size);
        text = SPAN(text.data + size, text.size - size);
    }
}

/* Replaces the body with plain text. The Allow and Retry-After headers are kept. */
static void set_text(struct http_reply *reply, unsigned status, const char *start, struct span rest)
{
    reply->status = status;
    bytes_clear(&reply->body);
    append_line(&reply->body, SPAN_TEXT(start));
    append_line(&reply->body, rest);
    snprintf(reply->type, sizeof reply->type, "text/plain; charset=utf-8");
}

static void translate(struct http_reply *reply)
{
    static const struct {
        enum http_status ours, theirs;
        const char *start;
    } errors[] = {
        {HTTP_UNAUTHORIZED, HTTP_FORBIDDEN, "ACL not found: "},
        {HTTP_FORBIDDEN, HTTP_FORBIDDEN, "Permission denied: "},
        {HTTP_TOO_LARGE, HTTP_TOO_LARGE, "The request is too large: "},
        {HTTP_REJECTED, HTTP_BAD_REQUEST, ""},
        {HTTP_NOT_FOUND, HTTP_INTERNAL_ERROR, ""},
        {HTTP_CONFLICT, HTTP_INTERNAL_ERROR, ""},
        {HTTP_GONE, HTTP_INTERNAL_ERROR, ""},
        {HTTP_PRECONDITION_FAILED, HTTP_INTERNAL_ERROR, ""},
        {HTTP_UNAVAILABLE, HTTP_INTERNAL_ERROR, ""},
        {HTTP_TIMEOUT, HTTP_INTERNAL_ERROR, ""},
    };
    size_t i = 0;
    while (i < COUNT_OF(errors) && errors[i].ours != reply->status)
        i++;
    if (i < COUNT_OF(errors))
        set_text(reply, errors[i].theirs, errors[i].start, bytes_span(&reply->reason));
    else
        set_text(reply, reply->status, "", bytes_span(&reply->reason));
}

static void break_line(struct bytes *out, uint32_t depth)
{
    bytes_append(out, "\n", 1);
    for (uint32_t i = 0; i < depth; i++)
        bytes_append_span(out, SPAN_TEXT("    "));
}

/* Copies JSON that has no whitespace, with each item on a line of its own. */
static void append_indented(struct bytes *out, struct span value, uint32_t depth)
{
    bool is_object = value.data[0] == '{';
    struct span rest = value, name, item;
    if ((!is_object && value.data[0] != '[') || value.size == 2) {
        bytes_append_span(out, value);
        return;
    }
    for (const char *start = is_object ? "{" : "[";
         is_object ? json_next_member(&rest, &name, &item) : json_next_item(&rest, &item);
         start = ",") {
        bytes_append(out, start, 1);
        break_line(out, depth + 1);
        if (is_object) {
            bytes_append_span(out, name);
            bytes_append_span(out, SPAN_TEXT(": "));
        }
        append_indented(out, item, depth + 1);
    }
    break_line(out, depth);
    bytes_append(out, is_object ? "}" : "]", 1);
}

static void indent(struct bytes *body)
{
    struct bytes indented = {0};
    struct json_fault fault;
    if (body->size > INDENTED_BYTES_MAX || !json_check(bytes_span(body), &fault))
        return;
    append_indented(&indented, json_trim(bytes_span(body)), 0);
    break_line(&indented, 0);
    bytes_close(body);
    *body = indented;
}

static void redirect(struct http_request *request)
{
    struct bytes *location = &request->reply.location;
    request->reply.status = HTTP_MOVED;
    bytes_append_span(location, SPAN_TEXT(request->gateway->prefix));
    bytes_append_span(location, bytes_span(&request->consul.clean_path));
    if (request->query.size > 0)
        bytes_append(location, "?", 1);
    bytes_append_string(location, request->query);
}

enum http_next consul_wire_fail(struct http_request *request, enum http_status status,
                                const char *format, ...)
{
    char text[TEXT_MAX];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    http_reply_close(&request->reply);
    set_text(&request->reply, status, text, (struct span){0});
    return HTTP_REPLY;
}

enum http_next consul_wire_unsupported(struct http_request *request, const char *what)
{
    return consul_wire_fail(request, HTTP_NOT_IMPLEMENTED,
                            "%s is not supported: changeagent serves only Consul's keys and locks "
                            "(kv, txn, session, status, agent/self and catalog/datacenters), and "
                            "no services, health checks, ACLs or events",
                            what);
}

void consul_wire_flag(struct http_request *request, bool flag)
{
    bytes_assign(&request->reply.body, SPAN_TEXT(flag ? "true" : "false"));
}

void consul_wire_index(struct http_request *request, uint64_t index, bool knows_leader,
                       uint64_t contact_ms)
{
    request->reply.consul = (struct consul_headers){
        .is_read = true, .index = index, .knows_leader = knows_leader, .contact_ms = contact_ms};
}

bool consul_wire_begin(struct http_request *request)
{
    struct consul_params *params = &request->consul;
    const char *own = request->gateway->consul_datacenter;
    char wrong[PARAMS_WRONG_MAX];
    if (consul_params_read(params, request->route, request->path, request->query, wrong) !=
        ERR_NONE)
        consul_wire_fail(request, HTTP_BAD_REQUEST, "%s", wrong);
    else if (params->clean_path.size > 0)
        redirect(request);
    else if (params->datacenter.size > 0 && !span_is(params->datacenter, own))
        consul_wire_fail(request, HTTP_INTERNAL_ERROR, "No path to datacenter");
    return request->reply.status == 0;
}

void consul_wire_finish(struct http_request *request)
{
    struct http_reply *reply = &request->reply;
    /* Replace the gateway's usual message for an unknown outcome, because it recommends
     * Idempotency-Key, which these routes do not accept. */
    if (reply->is_open)
        set_text(reply, HTTP_INTERNAL_ERROR,
                 "The outcome is unknown: the write may or may not take effect", (struct span){0});
    else if (reply->reason.size > 0)
        translate(reply);
    else if (request->consul.pretty && reply->type[0] == '\0')
        indent(&reply->body);
}
