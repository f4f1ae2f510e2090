#include "gateway/handlers/links.h"

#include "common/json_out.h"
#include "gateway/cluster/gateway.h"

#include <stdio.h>

struct link {
    const char *name, *path;
};

static enum http_next write_links(struct http_request *request, const struct link *links,
                                  size_t count, bool are_absolute)
{
    const char *host = http_request_header(request, "Host");
    struct json_out json = {.to = &request->reply.body};
    char base[1024] = "", url[1112];
    if (are_absolute && host != NULL)
        snprintf(base, sizeof base, "%s://%s%s/", request->gateway->scheme, host,
                 request->gateway->prefix);
    else if (are_absolute)
        snprintf(base, sizeof base, "%s/", request->gateway->prefix);
    json_out_begin(&json, NULL, '{');
    for (size_t i = 0; i < count; i++) {
        snprintf(url, sizeof url, "%s%s", base, links[i].path);
        json_out_string(&json, links[i].name, url);
    }
    json_out_end_line(&json, '}');
    return HTTP_REPLY;
}

enum http_next links_root_start(struct http_request *request)
{
    static const struct link links[] = {
        {"changes", "changes"},   {"keys", "keys"},
        {"cluster", "cluster"},   {"diagnostics", "diagnostics/raft"},
        {"status", "status"},     {"metrics", "metrics"},
        {"health", "health"},     {"ready", "ready"},
        {"overview", "overview"}, {"openapi", "openapi.json"},
    };
    return write_links(request, links, COUNT_OF(links), request->path.size == 0);
}

enum http_next links_diagnostics_start(struct http_request *request)
{
    static const struct link links[] = {{"id", "diagnostics/id"}, {"raft", "diagnostics/raft"}};
    return write_links(request, links, COUNT_OF(links), true);
}
