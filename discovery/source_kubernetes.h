/* source_kubernetes.h - periodically asks Kubernetes which pods run servers, and writes the node id
 * and the cluster id into the annotations of this pod.
 *
 * The request is repeated every 2 s while there is no leader or a member cannot be reached, and
 * otherwise once a minute. After a failure the previous addresses are kept. */
#ifndef DISCOVERY_SOURCE_KUBERNETES_H
#define DISCOVERY_SOURCE_KUBERNETES_H

#include "common/loop.h"
#include "common/worker.h"
#include "discovery/kubernetes_api.h"

struct source_kubernetes {
    const char *label, *account;
    struct loop *loop;
    void (*on_pods)(void *owner, const struct pods *pods); /* called when the pods have changed */
    void *owner;
    bool is_settled; /* the owner sets this while there is a leader and all members are reachable */
    /* The ids for the annotations, set by the event loop. They are empty until they are known. */
    char node[32], cluster[33];
    uint64_t asked_ms; /* when the last request ended, or 0 to send the next one immediately */
    uint32_t failures; /* the number of consecutive failures */
    struct pods last;
    char failure[KUBERNETES_REASON_MAX]; /* the failure that was logged last */

    /* The state of the request in flight. The worker thread owns it until `done` is set. */
    struct worker worker;
    struct kubernetes_api api;
    struct pods found;
    char new_node[32], new_cluster[33], written_node[32], written_cluster[33];
    enum err err;
    char reason[KUBERNETES_REASON_MAX];
    bool running, done; /* `done` is accessed atomically */
};

/* Returns ERR_CONFIG if the process does not run in a pod; stderr says what is missing. */
MUST_USE enum err source_kubernetes_open(struct source_kubernetes *source, struct loop *loop);

/* Sets the node id and the cluster id to be written into the annotations. */
void source_kubernetes_set_self(struct source_kubernetes *source, struct span node,
                                struct span cluster);

#endif
