#include "gateway/handlers/cluster_info.h"

#include "client/operate.h"
#include "gateway/cluster/read_job.h"
#include "protocol/export/dump_json.h"

#include <stdio.h>

static void add_text(struct http_reply *reply, const char *before, const char *text)
{
    http_reply_add(reply, "%s", before);
    dump_json_encode_text(SPAN_TEXT(text), &reply->body);
}

/* ---- health ------------------------------------------------------------------------------------
 */

enum http_next health_start(struct http_request *request)
{
    snprintf(request->reply.type, sizeof request->reply.type, "text/plain");
    http_reply_add(&request->reply, "ok\n");
    return HTTP_REPLY;
}

static enum http_next ready_step(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    uint32_t replied = 0, leaders = 0;
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    for (uint32_t i = 0; i < watch->access->count; i++) {
        replied += watch->nodes[i].replied;
        leaders += watch->nodes[i].replied && watch->nodes[i].state.leader[0] != '\0';
    }
    node_watch_unlock(watch);
    if (replied == 0)
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
                         "no node replies; check the nodes, and `endpoints` of the gateway");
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
    struct ca_validators *validators = bytes_zeroed(1, sizeof *validators);
    const char *before = "[";
    if (ca == NULL || ca_validators(ca, validators) != CA_OK) {
        bytes_free(validators);
        return read_job_fail(request, reader, ca);
    }
    for (uint32_t i = 0; i < validators->count; i++) {
        const struct ca_validator *row = &validators->at[i];
        http_reply_add(&request->reply, "%s", before);
        add_text(&request->reply, "{\"name\":", row->name);
        add_text(&request->reply, ",\"uri\":", row->url);
        add_text(&request->reply, ",\"tag\":", row->tag);
        http_reply_add(&request->reply, ",\"timeoutMs\":%llu,\"onFailure\":\"%s\"}",
                       (unsigned long long)row->timeout_ms,
                       row->accepts_on_failure ? "accept" : "refuse");
        before = ",";
    }
    http_reply_add(&request->reply, "%s]\n", *before == '[' ? "[" : "");
    bytes_free(validators);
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

static void add_members(struct http_reply *reply, const struct ca_members *members)
{
    const char *before = "{";
    for (uint32_t i = 0; i < members->count; i++) {
        const struct ca_member *member = &members->at[i];
        if (strcmp(member->role, "none") == 0)
            continue;
        add_text(reply, before, member->node);
        add_text(reply, ":", address_of(member));
        before = ",";
    }
    http_reply_add(reply, "%s}", *before == '{' ? "{" : "");
}

static bool read_members(struct http_request *request, struct reader *reader)
{
    struct ca *ca = reader_handle(reader);
    struct ca_members *members = bytes_zeroed(1, sizeof *members);
    struct ca_head head;
    bool fine = ca != NULL && ca_head(ca, &head) == CA_OK &&
                ca_members(ca, NULL, 0, 0, 0, members) == CA_OK;
    if (!fine) {
        read_job_fail(request, reader, ca);
    } else if (request->route->name == ROUTE_member) {
        add_member(&request->reply, members, request->params.key);
    } else if (request->route->name == ROUTE_cluster) {
        http_reply_add(&request->reply,
                       "{\"clusterId\":\"%.32s\",\"members\":", head.cursor + strlen("ca1."));
        add_members(&request->reply, members);
        http_reply_add(&request->reply, "}\n");
    } else {
        add_members(&request->reply, members);
        http_reply_add(&request->reply, "\n");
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

/* The node that ?node= names, or the first one that replied. NULL: there is none. */
static const struct ca_status *find_node(const struct http_request *request)
{
    const struct node_watch *watch = &request->gateway->watch;
    struct span wanted = request->params.text[PARAM_NODE];
    for (uint32_t i = 0; i < watch->access->count; i++) {
        const struct ca_status *state = &watch->nodes[i].state;
        if (watch->nodes[i].replied &&
            (wanted.size == 0 || span_is(wanted, state->name) || span_is(wanted, state->node)))
            return state;
    }
    return NULL;
}

/* In the earlier Go program an index was the id of a change, so these indexes are ids too. The
 * object is closed by add_node_config. */
static void add_raft(struct http_reply *reply, const struct ca_status *state)
{
    unsigned long long last_id = state->last_id;
    add_text(reply, "{\"state\":", state->role);
    add_text(reply, ",\"leader\":", state->leader);
    add_text(reply, ",\"id\":", state->node);
    http_reply_add(reply,
                   ",\"term\":%llu,\"firstIndex\":%llu,\"lastIndex\":%llu,\"appliedIndex\":%llu,"
                   "\"committedIndex\":%llu",
                   (unsigned long long)state->term, (unsigned long long)state->first_id, last_id,
                   last_id, last_id);
}

/* If the members cannot be read, the state of the node is still returned. */
static bool add_node_config(struct http_request *request, struct reader *reader)
{
    struct http_reply *reply = &request->reply;
    struct ca *ca = reader_handle(reader);
    struct ca_members *members = bytes_zeroed(1, sizeof *members);
    if (ca != NULL && ca_members(ca, NULL, 0, 0, 0, members) == CA_OK) {
        http_reply_add(reply, ",\"nodeConfig\":{\"current\":[");
        for (uint32_t i = 0, shown = 0; i < members->count; i++) {
            if (strcmp(members->at[i].role, "none") == 0)
                continue;
            add_text(reply, shown++ > 0 ? ",{\"NodeID\":" : "{\"NodeID\":", members->at[i].node);
            add_text(reply, ",\"Address\":", address_of(&members->at[i]));
            http_reply_add(reply, "}");
        }
        http_reply_add(reply, "],\"next\":null}");
    }
    http_reply_add(reply, "}\n");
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
                         named ? "node: none with this name or id replies" : "no node replies");
    node_watch_unlock(watch);
    if (state != NULL && request->route->name == ROUTE_raft)
        return read_job_submit(request, add_node_config);
    return HTTP_REPLY;
}

enum http_next diagnostics_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, diagnostics_step);
}

/* ---- the status page
 * ------------------------------------------------------------------------------ */

static void add_node(struct http_reply *reply, const struct watched_node *node, uint64_t head)
{
    const struct ca_status *state = &node->state;
    add_text(reply, "{\"endpoint\":", node->watch->access->endpoints[node->slot]);
    add_text(reply, ",\"name\":", node->name);
    http_reply_add(reply, ",\"replied\":%s", node->replied ? "true" : "false");
    if (node->replied) {
        add_text(reply, ",\"node\":", state->node);
        add_text(reply, ",\"role\":", state->role);
        add_text(reply, ",\"leader\":", state->leader);
        add_text(reply, ",\"waitsFor\":", state->waits_for);
        http_reply_add(reply, ",\"ready\":%s,\"lastId\":%llu,\"firstId\":%llu,\"lag\":%llu",
                       state->ready ? "true" : "false", (unsigned long long)state->last_id,
                       (unsigned long long)state->first_id,
                       (unsigned long long)(head - state->last_id));
    }
    http_reply_add(reply, "}");
}

static enum http_next status_step(struct http_request *request)
{
    struct node_watch *watch = &request->gateway->watch;
    struct http_reply *reply = &request->reply;
    const struct watched_node *newest = &watch->nodes[0];
    request->step = http_request_is_ready;
    node_watch_lock(watch);
    for (uint32_t i = 1; i < watch->access->count; i++)
        if (watch->nodes[i].state.last_id > newest->state.last_id)
            newest = &watch->nodes[i];
    http_reply_add(reply, "{\"timeMs\":%llu,\"lastId\":%llu,\"streams\":%llu,\"nodes\":[",
                   (unsigned long long)watch->finished_ms,
                   (unsigned long long)newest->state.last_id,
                   (unsigned long long)ring_consumers(&request->gateway->ring));
    for (uint32_t i = 0; i < watch->access->count; i++) {
        http_reply_add(reply, "%s", i > 0 ? "," : "");
        add_node(reply, &watch->nodes[i], newest->state.last_id);
    }
    http_reply_add(reply, "],\"changes\":[");
    bytes_append_span(&reply->body, bytes_span(&newest->changes));
    http_reply_add(reply, "]}\n");
    node_watch_unlock(watch);
    return HTTP_REPLY;
}

enum http_next status_start(struct http_request *request)
{
    return node_watch_ask(&request->gateway->watch, request, status_step);
}
