/* node_watch.h - the state of the configured endpoints and of all members of the cluster.
 *
 * The nodes are polled in rounds. A round runs only when a request needs their state, and at most
 * once a second. A member that is not a configured endpoint is asked at its `api` address. If the
 * gateway cannot reach the member there, it knows only when the leader last heard from the member.
 * An srv:// endpoint stands for whichever of its nodes replies. */
#ifndef GATEWAY_CLUSTER_NODE_WATCH_H
#define GATEWAY_CLUSTER_NODE_WATCH_H

#include "common/worker.h"
#include "gateway/cluster/node_probe.h"
#include "gateway/http/http_request.h"

enum {
    WATCH_FRESH_MS = 1000,
    WATCH_REPLY_MS = 1500,
    WATCH_SILENT_MS = 2000, /* a member is down if the leader has not heard from it for this long */
    WATCH_NODES_MAX = ACCESS_ENDPOINTS_MAX + CA_MEMBERS_MAX,
};

/* A configured endpoint, a member, or both. */
struct watched_node {
    char endpoint[ADDRESS_TEXT_MAX]; /* empty for a member without an `api` address */
    char name[72]; /* The last known name, or the id of a member without a name. May be empty. */
    char id[40];   /* the last known node id, or empty */
    const struct ca_member *member; /* NULL if the node is not known to be a member */
    bool is_configured;
    /* False for a member that is not a configured endpoint and has never replied to the gateway.
     * The missing reply of such a member is not reported as a fault. */
    bool was_asked;
    bool replied;           /* the node replied in the last round */
    bool is_up;             /* the node replied, or the leader hears from it */
    struct ca_error error;  /* valid if the node was asked and did not reply */
    struct ca_status state; /* zeroed unless the node replied */
    struct bytes counters;  /* the buffer that `state.processes` points to */
    struct bytes changes;   /* the latest changes, as comma-separated JSON objects */
};

struct watch_probe;

struct node_watch {
    /* The result of the last round. The configured endpoints come first, in their order. */
    struct watched_node nodes[WATCH_NODES_MAX];
    uint32_t count;
    struct ca_members members; /* the last known list; `stale` if no leader confirmed it */
    uint64_t finished_ms;      /* when the last round ended */

    pthread_mutex_t lock;
    pthread_cond_t has_work;  /* wakes the probes, the threads that each poll one node */
    pthread_cond_t has_reply; /* wakes the thread that runs the rounds, on a reply or request */
    const struct cluster_access *access;
    struct worker worker;
    /* An array of WATCH_NODES_MAX probes. The probes of the configured endpoints come first. */
    struct watch_probe *probes;
    struct http_request *waiting;
    bool stops;
};

MUST_USE enum err node_watch_open(struct node_watch *watch, const struct cluster_access *access);
void node_watch_close(struct node_watch *watch);

/* Continues the request with `step` as soon as the state of the nodes is less than a second old. */
enum http_next node_watch_ask(struct node_watch *watch, struct http_request *request,
                              http_step *step);

/* The result of the last round may be read only while this lock is held. */
void node_watch_lock(struct node_watch *watch);
void node_watch_unlock(struct node_watch *watch);

#endif
