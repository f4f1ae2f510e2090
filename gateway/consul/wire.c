#include "gateway/consul/wire.h"

#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum { TEXT_MAX = 1200 };

/* An error may quote the request or a validator, and must still be one line of UTF-8. */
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

/* Keeps Allow and Retry-After. */
static void set_text(struct http_reply *reply, unsigned status, const char *start, struct span rest)
{
    reply->status = status;
    bytes_clear(&reply->body);
    append_line(&reply->body, SPAN_TEXT(start));
    append_line(&reply->body, rest);
    snprintf(reply->type, sizeof reply->type, "text/plain; charset=utf-8");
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
    else if (params->datacenter.size > 0 && !span_is(params->datacenter, own))
        consul_wire_fail(request, HTTP_INTERNAL_ERROR, "No path to datacenter");
    return request->reply.status == 0;
}

void consul_wire_finish(struct http_request *request)
{
    struct http_reply *reply = &request->reply;
    struct span reason = bytes_span(&reply->reason);
    if (reason.size == 0)
        return;
    switch (reply->status) {
    case HTTP_UNAUTHORIZED:
        set_text(reply, HTTP_FORBIDDEN, "ACL not found: ", reason);
        break;
    case HTTP_FORBIDDEN:
        set_text(reply, HTTP_FORBIDDEN, "Permission denied: ", reason);
        break;
    case HTTP_TOO_LARGE:
        set_text(reply, HTTP_TOO_LARGE, "The request is too large: ", reason);
        break;
    case HTTP_REJECTED:
        set_text(reply, HTTP_BAD_REQUEST, "", reason);
        break;
    case HTTP_TIMEOUT: /* our advice is about Idempotency-Key, which these routes do not take */
        set_text(reply, HTTP_INTERNAL_ERROR,
                 "The outcome is unknown, because the cluster did not reply in time; read the key "
                 "to find out whether it was written",
                 (struct span){0});
        break;
    case HTTP_NOT_FOUND:
    case HTTP_CONFLICT:
    case HTTP_GONE:
    case HTTP_PRECONDITION_FAILED:
    case HTTP_UNAVAILABLE:
        set_text(reply, HTTP_INTERNAL_ERROR, "", reason);
        break;
    default:
        set_text(reply, reply->status, "", reason);
    }
}
