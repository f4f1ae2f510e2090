#include "gateway/consul/agent.h"

#include "gateway/consul/consul_wire.h"
#include "gateway/consul/fields.h"

#include <netdb.h>

/* The Consul version that the gateway reports. Clients use it to decide which features to
 * enable. */
#define CONSUL_VERSION "1.15.0"

/* Returns the member's peer address without its scheme. As in Consul, the status routes show the
 * address at which the servers reach each other. */
static const char *host_and_port(const struct ca_member *member)
{
    const char *scheme_end = strstr(member->peer, "://");
    return scheme_end != NULL ? scheme_end + strlen("://") : member->peer;
}

/* Returns the address of the leader, or "" if it is unknown. If the nodes disagree, the node with
 * the highest term is believed. */
static const char *leader_address(const struct node_watch *watch)
{
    const struct ca_status *newest = NULL;
    for (uint32_t i = 0; i < watch->count; i++) {
        const struct ca_status *state = &watch->nodes[i].state;
        if (state->leader[0] != '\0' && (newest == NULL || state->term > newest->term))
            newest = state;
    }
    for (uint32_t i = 0; newest != NULL && i < watch->members.count; i++)
        if (strcmp(watch->members.at[i].node, newest->leader) == 0)
            return host_and_port(&watch->members.at[i]);
    return "";
}

static void write_voters(struct json_out *json, const struct ca_members *members)
{
    json_out_begin(json, NULL, '[');
    for (uint32_t i = 0; i < members->count; i++)
        if (strcmp(members->at[i].role, "voter") == 0)
            json_out_string(json, NULL, host_and_port(&members->at[i]));
    json_out_end(json, ']');
}

static enum http_next write_status(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    struct json_out json = {.to = &request->reply.body};
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    if (request->route->name == ROUTE_consul_leader)
        json_out_string(&json, NULL, leader_address(watch));
    else
        write_voters(&json, &watch->members);
    node_watch_unlock(watch);
    return HTTP_REPLY;
}

enum http_next consul_status_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, write_status);
}

/* The address at which the client has reached the gateway. */
static void local_host(const struct http_request *request, char host[NI_MAXHOST])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    if (getsockname(request->socket->fd, (struct sockaddr *)&address, &size) != 0 ||
        getnameinfo((struct sockaddr *)&address, size, host, NI_MAXHOST, NULL, 0, NI_NUMERICHOST))
        host[0] = '\0';
}

enum http_next consul_agent_self_start(struct http_request *request)
{
    struct json_out json = {.to = &request->reply.body};
    char host[NI_MAXHOST];
    local_host(request, host);
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "Config", '{');
    json_out_string(&json, "Datacenter", request->gateway->consul_datacenter);
    json_out_string(&json, "NodeName", request->gateway->consul_node);
    json_out_string(&json, "Version", CONSUL_VERSION);
    json_out_end(&json, '}');
    json_out_begin(&json, "Member", '{');
    json_out_string(&json, "Name", request->gateway->consul_node);
    json_out_string(&json, "Addr", host);
    json_out_end(&json, '}');
    json_out_end(&json, '}');
    return HTTP_REPLY;
}

enum http_next consul_datacenters_start(struct http_request *request)
{
    struct json_out json = {.to = &request->reply.body};
    json_out_begin(&json, NULL, '[');
    json_out_string(&json, NULL, request->gateway->consul_datacenter);
    json_out_end(&json, ']');
    return HTTP_REPLY;
}

static bool has_checks(struct span object)
{
    struct span list = consul_field(object, "Checks"), item;
    return consul_field(object, "Check").size > 0 ||
           (list.size > 0 && (list.data[0] != '[' || json_next_item(&list, &item)));
}

/* Handles /v1/catalog/register. Consul clients register a node so that they can create sessions for
 * that node. The gateway accepts any node name in a session, so nothing is stored. */
enum http_next consul_register_start(struct http_request *request)
{
    SCOPED(bytes) node = {0};
    struct json_fault fault;
    struct span object = consul_first_value(bytes_span(&request->body), &fault);
    if (!span_starts_with(object, SPAN_TEXT("{")) || !consul_field_text(object, "Node", &node))
        return consul_wire_fail(request, HTTP_BAD_REQUEST,
                                "Request decode failed: the body must be a JSON object, and Node "
                                "a string");
    if (consul_field(object, "Service").size > 0 || has_checks(object))
        return consul_wire_unsupported(request, "Registering a service or a check");
    if (node.size == 0)
        return consul_wire_fail(request, HTTP_INTERNAL_ERROR, "Must provide node");
    consul_wire_flag(request, true);
    return HTTP_REPLY;
}
