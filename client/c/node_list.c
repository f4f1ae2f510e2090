#include "client/c/node_list.h"

#include "client/c/client.h"
#include "common/text.h"

#include <stdlib.h>

enum { LOOK_MS = 60000, AGAIN_MS = 1000 };

static const char scheme[] = "srv://";

static enum err connect_node(struct ca *ca, const char *endpoint)
{
    struct node *node = &ca->nodes[ca->endpoints.count];
    const uint8_t *server = ca->keys.server != NULL ? ca->server_key : NULL;
    *node = (struct node){.conn.user = node};
    span_to_string(node->endpoint, sizeof node->endpoint, SPAN_TEXT(endpoint));
    enum err err = conn_connect(&ca->socket, &node->conn, node->endpoint, server);
    if (err == ERR_NONE)
        ca->endpoints.at[ca->endpoints.count++] = (struct endpoint){0};
    return err;
}

void node_list_add(struct ca *ca, struct span endpoint)
{
    char text[ADDRESS_TEXT_MAX];
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (span_is(endpoint, ca->nodes[slot].endpoint))
            return;
    if (ca->endpoints.count == ENDPOINTS_MAX || endpoint.size == 0 || endpoint.size >= sizeof text)
        return;
    span_to_string(text, sizeof text, endpoint);
    if (connect_node(ca, text) == ERR_NONE)
        client_log(ca, "another node:", text);
}

/* ---- DNS ------------------------------------------------------------------------------------- */

/* RFC 2782: the lowest priority first. All of them get a connection, so weights do not matter. */
static void add_answer(struct ca *ca, const struct srv_answer *answer)
{
    for (uint32_t done = 0, priority = 0; done < answer->count; priority++) {
        uint32_t next = UINT32_MAX;
        for (uint32_t i = 0; i < answer->count; i++)
            if (answer->at[i].priority >= priority && answer->at[i].priority < next)
                next = answer->at[i].priority;
        priority = next;
        for (uint32_t i = 0; i < answer->count; i++)
            if (answer->at[i].priority == priority) {
                node_list_add(ca, SPAN_TEXT(answer->at[i].endpoint));
                done++;
            }
    }
}

static bool has_ready_node(const struct ca *ca)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (ca->endpoints.at[slot].state == ENDPOINT_READY)
            return true;
    return false;
}

void node_list_tick(struct ca *ca, uint64_t now_ms)
{
    struct srv_name *srv = &ca->srv;
    const struct srv_answer *answer;
    const char *reason;
    if (srv->name[0] == '\0')
        return;
    if (srv->lookup == NULL) {
        bool is_due = now_ms >= srv->due_ms + LOOK_MS ||
                      (now_ms >= srv->due_ms + AGAIN_MS && !has_ready_node(ca));
        srv->lookup = is_due ? srv_lookup_open(srv->name, NULL) : NULL;
        return;
    }
    enum err err = srv_lookup_result(srv->lookup, &answer, &reason);
    if (err == ERR_BUSY)
        return;
    if (err == ERR_NONE)
        add_answer(ca, answer);
    else
        client_log(ca, "no servers from DNS:", reason);
    srv_lookup_close(srv->lookup);
    srv->lookup = NULL;
    srv->due_ms = now_ms;
}

/* ---- open and close -------------------------------------------------------------------------- */

static enum ca_code begin_lookup(struct ca *ca, const char *name)
{
    if (ca->srv.name[0] != '\0' || name[0] == '\0')
        return CA_USAGE; /* one name is enough: it stands for all servers */
    span_to_string(ca->srv.name, sizeof ca->srv.name, SPAN_TEXT(name));
    ca->srv.lookup = srv_lookup_open(name, NULL);
    return ca->srv.lookup != NULL ? CA_OK : CA_USAGE;
}

enum ca_code node_list_open(struct ca *ca, const char *const *endpoints, size_t count)
{
    ca->nodes = calloc(ENDPOINTS_MAX, sizeof *ca->nodes); /* connections must stay where they are */
    if (ca->nodes == NULL)
        return CA_NOMEM;
    for (size_t i = 0; i < count; i++) {
        bool is_name = strncmp(endpoints[i], scheme, strlen(scheme)) == 0;
        enum err err = is_name ? ERR_NONE : connect_node(ca, endpoints[i]);
        enum ca_code code = is_name             ? begin_lookup(ca, endpoints[i] + strlen(scheme))
                            : err == ERR_NONE   ? CA_OK
                            : err == ERR_CONFIG ? CA_USAGE
                                                : CA_NOMEM;
        if (code != CA_OK)
            return code;
    }
    zmtp_socket_tick(&ca->socket); /* begins to connect, in the background */
    return CA_OK;
}

void node_list_close(struct ca *ca)
{
    srv_lookup_close(ca->srv.lookup);
    free(ca->nodes);
}
