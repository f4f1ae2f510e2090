/* node_watch.h - what each node says of itself, asked at most once a second, however many look. */
#ifndef GATEWAY_CLUSTER_NODE_WATCH_H
#define GATEWAY_CLUSTER_NODE_WATCH_H

#include "common/worker.h"
#include "gateway/cluster/cluster_access.h"
#include "gateway/http/http_request.h"

enum {
    WATCH_FRESH_MS = 1000,
    WATCH_REPLY_MS = 1500,
    WATCH_CHANGES = 20,
    WATCH_DATA_BYTES = 1024, /* of a change */
};

struct watched_node {
    struct node_watch *watch;
    struct worker worker;
    int slot;               /* of its endpoint */
    char name[72];          /* that it had last; empty: it has never replied */
    uint64_t round;         /* that it has answered */
    bool replied;           /* in that round */
    struct ca_status state; /* if it replied; its `processes` belong to it */
    struct bytes changes;   /* the last ones, as JSON, with commas between them */
};

struct node_watch {
    pthread_mutex_t lock;
    pthread_cond_t has_round;
    const struct cluster_access *access;
    struct watched_node nodes[ACCESS_ENDPOINTS_MAX];
    uint64_t round, finished_ms; /* when the last round ended */
    uint32_t missing;            /* nodes that have not answered this round */
    struct http_request *waiting;
    bool stops;
};

MUST_USE enum err node_watch_open(struct node_watch *watch, const struct cluster_access *access);
void node_watch_close(struct node_watch *watch);

/* Continues the request with `step` when what is known is less than a second old. */
enum http_next node_watch_ask(struct node_watch *watch, struct http_request *request,
                              http_step *step);

/* Between these two, `nodes` can be read. */
void node_watch_lock(struct node_watch *watch);
void node_watch_unlock(struct node_watch *watch);

#endif
