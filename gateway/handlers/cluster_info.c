#include "gateway/handlers/cluster_info.h"

#include "client/operate.h"
#include "client/private.h"
#include "common/json_out.h"
#include "gateway/cluster/read_job.h"

#include <stdio.h>

/* ---- health ------------------------------------------------------------------------------------
 */

enum http_next health_start(struct http_request *request)
{
    snprintf(request->reply.type, sizeof request->reply.type, "text/plain");
    http_reply_add(&request->reply, "ok\n");
    return HTTP_REPLY;
}

/* Returns false for a node that was removed, has not joined a cluster yet, or waits for an upgrade.
 * Such a node answers status requests, but serves no data. */
static bool serves_data(const struct watched_node *node)
{
    return node->state.cluster[0] != '\0' && strcmp(node->state.role, "removed") != 0 &&
           !status_awaits_upgrade(&node->state);
}

static enum http_next ready_step(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    uint32_t replied = 0, serving = 0, leaders = 0;
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    for (uint32_t i = 0; i < watch->access->count; i++) {
        replied += watch->nodes[i].replied;
        serving += serves_data(&watch->nodes[i]);
        leaders += serves_data(&watch->nodes[i]) && watch->nodes[i].state.leader[0] != '\0';
    }
    node_watch_unlock(watch);
    if (replied == 0)
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
                         "no node replies; check the nodes, and the gateway's option `endpoints`");
    else if (serving == 0)
        http_reply_error(
            &request->reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
            "the nodes that reply were removed from the cluster, have not joined "
            "it yet, or wait for an upgrade; check them, and the gateway's option `endpoints`");
    else if (request->params.number[PARAM_WRITE] != 0 && leaders == 0)
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_NO_LEADER,
                         "no node knows a leader, so nothing can be written");
    else
        return health_start(request);
    return HTTP_REPLY;
}

enum http_next ready_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, ready_step);
}

/* ---- members ------------------------------------------------------------------------------------
 */

static bool read_validators(struct http_request *request, struct reader *reader)
{
    struct ca *ca = reader_handle(reader);
    struct ca_validators validators;
    struct json_out json = {.to = &request->reply.body};
    if (ca == NULL || ca_validators(ca, &validators) != CA_OK)
        return read_job_fail(request, reader, ca);
    json_out_begin(&json, NULL, '[');
    for (uint32_t i = 0; i < validators.count; i++) {
        const struct ca_validator *row = &validators.at[i];
        json_out_begin(&json, NULL, '{');
        json_out_string(&json, "name", row->name);
        json_out_string(&json, "uri", row->url);
        json_out_string(&json, "tag", row->tag);
        json_out_number(&json, "timeoutMs", row->timeout_ms);
        json_out_string(&json, "onFailure", row->accepts_on_failure ? "accept" : "refuse");
        json_out_end(&json, '}');
    }
    json_out_end_line(&json, ']');
    return true;
}

enum http_next hooks_start(struct http_request *request)
{
    return read_job_submit(request, read_validators);
}

static const char *address_of(const struct ca_member *member)
{
    return member->api[0] != '\0' ? member->api : member->peer;
}

static void add_member(struct http_reply *reply, const struct ca_members *members, struct span id)
{
    for (uint32_t i = 0; i < members->count; i++) {
        const struct ca_member *member = &members->at[i];
        if (strcmp(member->role, "none") != 0 && span_is(id, member->node)) {
            snprintf(reply->type, sizeof reply->type, "text/plain");
            http_reply_add(reply, "%s", address_of(member));
            return;
        }
    }
    http_reply_error(reply, HTTP_NOT_FOUND, ERR_NOT_FOUND,
                     "no member has this id; /cluster/members lists them");
}

static void add_members(struct json_out *json, const struct ca_members *members)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (strcmp(members->at[i].role, "none") != 0)
            json_out_string(json, members->at[i].node, address_of(&members->at[i]));
}

static bool read_members(struct http_request *request, struct reader *reader)
{
    struct ca *ca = reader_handle(reader);
    struct ca_members *members = bytes_zeroed(1, sizeof *members);
    struct json_out json = {.to = &request->reply.body};
    struct ca_head head;
    bool fine = ca != NULL && ca_head(ca, &head) == CA_OK &&
                ca_members(ca, NULL, 0, 0, 0, members) == CA_OK;
    if (!fine) {
        read_job_fail(request, reader, ca);
    } else if (request->route->name == ROUTE_member) {
        add_member(&request->reply, members, request->params.key);
    } else if (request->route->name == ROUTE_cluster) {
        const char *cluster = head.cursor + strlen("ca1.");
        json_out_begin(&json, NULL, '{');
        json_out_text(&json, "clusterId", SPAN(cluster, strnlen(cluster, 32)));
        json_out_begin(&json, "members", '{');
        add_members(&json, members);
        json_out_end(&json, '}');
        json_out_end_line(&json, '}');
    } else {
        json_out_begin(&json, NULL, '{');
        add_members(&json, members);
        json_out_end_line(&json, '}');
    }
    bytes_free(members);
    return true;
}

enum http_next members_start(struct http_request *request)
{
    return read_job_submit(request, read_members);
}

/* ---- diagnostics
 * --------------------------------------------------------------------------------- */

/* Returns the status of the node named in the parameter `node`. If the parameter is absent, returns
 * the status of the first node that replied. Returns NULL if no matching node replied. */
static const struct ca_status *find_node(const struct http_request *request)
{
    const struct node_watch *watch = &request->gateway->watch;
    struct span wanted = request->params.text[PARAM_NODE];
    for (uint32_t i = 0; i < watch->count; i++) {
        const struct ca_status *state = &watch->nodes[i].state;
        if (watch->nodes[i].replied &&
            (wanted.size == 0 || span_is(wanted, state->name) || span_is(wanted, state->node)))
            return state;
    }
    return NULL;
}

/* Writes the Raft state of a node. Fields such as `lastIndex` hold change ids rather than Raft
 * indexes, for compatibility with the earlier Go implementation of changeagent. add_node_config
 * closes the JSON object. */
static void add_raft(struct http_reply *reply, const struct ca_status *state)
{
    struct json_out json = {.to = &reply->body};
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "state", state->role);
    json_out_string(&json, "leader", state->leader);
    json_out_string(&json, "id", state->node);
    json_out_number(&json, "term", state->term);
    json_out_number(&json, "firstIndex", state->first_id);
    json_out_number(&json, "lastIndex", state->last_id);
    json_out_number(&json, "appliedIndex", state->last_id);
    json_out_number(&json, "committedIndex", state->last_id);
}

/* Adds the members to the object that add_raft began, and closes it. If the members cannot be read,
 * the state of the node is still returned. */
static bool add_node_config(struct http_request *request, struct reader *reader)
{
    struct json_out json = {.to = &request->reply.body, .has_items = true};
    struct ca *ca = reader_handle(reader);
    struct ca_members *members = bytes_zeroed(1, sizeof *members);
    if (ca != NULL && ca_members(ca, NULL, 0, 0, 0, members) == CA_OK) {
        json_out_begin(&json, "nodeConfig", '{');
        json_out_begin(&json, "current", '[');
        for (uint32_t i = 0; i < members->count; i++) {
            if (strcmp(members->at[i].role, "none") == 0)
                continue;
            json_out_begin(&json, NULL, '{');
            json_out_string(&json, "NodeID", members->at[i].node);
            json_out_string(&json, "Address", address_of(&members->at[i]));
            json_out_end(&json, '}');
        }
        json_out_end(&json, ']');
        json_out_literal(&json, "next", "null");
        json_out_end(&json, '}');
    }
    json_out_end_line(&json, '}');
    bytes_free(members);
    return true;
}

static void write_state(struct http_request *request, const struct ca_status *state)
{
    struct http_reply *reply = &request->reply;
    const char *text = request->route->name == ROUTE_raft_state    ? state->role
                       : request->route->name == ROUTE_raft_leader ? state->leader
                                                                   : state->node;
    if (request->route->name == ROUTE_raft) {
        add_raft(reply, state);
        return;
    }
    snprintf(reply->type, sizeof reply->type, "text/plain");
    http_reply_add(reply, "%s\n", text);
}

static enum http_next diagnostics_step(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    bool named = request->params.text[PARAM_NODE].size > 0;
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    const struct ca_status *state = find_node(request);
    if (state != NULL)
        write_state(request, state);
    else
        http_reply_error(&request->reply, named ? HTTP_NOT_FOUND : HTTP_UNAVAILABLE,
                         named ? ERR_NOT_FOUND : ERR_NOT_READY,
                         named ? "node: no node with this name or id replies" : "no node replies");
    node_watch_unlock(watch);
    if (state != NULL && request->route->name == ROUTE_raft)
        return read_job_submit(request, add_node_config);
    return HTTP_REPLY;
}

enum http_next diagnostics_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, diagnostics_step);
}

/* ---- GET /status
 * ------------------------------------------------------------------------------ */

static void add_node(struct json_out *json, const struct watched_node *node, uint64_t head)
{
    const struct ca_status *state = &node->state;
    json_out_begin(json, NULL, '{');
    json_out_string(json, "endpoint", node->endpoint);
    json_out_string(json, "name", node->name);
    json_out_flag(json, "replied", node->replied);
    json_out_flag(json, "up", node->is_up);
    if (node->replied) {
        json_out_string(json, "node", state->node);
        json_out_string(json, "role", state->role);
        json_out_string(json, "leader", state->leader);
        json_out_string(json, "waitsFor", state->waits_for);
        json_out_flag(json, "ready", state->ready);
        json_out_number(json, "lastId", state->last_id);
        json_out_number(json, "firstId", state->first_id);
        json_out_number(json, "lag", head - state->last_id);
    }
    json_out_end(json, '}');
}

static enum http_next status_step(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    struct json_out json = {.to = &request->reply.body};
    const struct watched_node *newest = &watch->nodes[0];
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    for (uint32_t i = 1; i < watch->count; i++)
        if (watch->nodes[i].state.last_id > newest->state.last_id)
            newest = &watch->nodes[i];
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "timeMs", watch->finished_ms);
    json_out_number(&json, "lastId", newest->state.last_id);
    json_out_number(&json, "streams", ring_consumers(&request->gateway->ring));
    json_out_begin(&json, "nodes", '[');
    for (uint32_t i = 0; i < watch->count; i++)
        add_node(&json, &watch->nodes[i], newest->state.last_id);
    json_out_end(&json, ']');
    json_out_begin(&json, "changes", '[');
    bytes_append_span(json.to, bytes_span(&newest->changes));
    json_out_end(&json, ']');
    json_out_end_line(&json, '}');
    node_watch_unlock(watch);
    return HTTP_REPLY;
}

enum http_next status_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, status_step);
}
