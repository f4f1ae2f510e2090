/* checkpoint_loader.h - downloads the newest intact checkpoint of a scope. A scope is the set of
 * changes that a checkpoint covers: everything, one tag, or all tags under a path. */
#ifndef CLIENT_C_FOLLOW_CHECKPOINT_LOADER_H
#define CLIENT_C_FOLLOW_CHECKPOINT_LOADER_H

#include "client/c/checkpoint/checkpoint_fetch.h"
#include "client/c/handle/client.h"

struct checkpoint_loader {
    struct ca *ca;
    const char *scope;        /* borrowed; NULL selects any scope that covers `tags` */
    const struct texts *tags; /* borrowed */
    int fd;                   /* descriptor of the local copy; borrowed */
    uint32_t node;            /* the node to ask for the list of checkpoints */
    struct client_request *request;
    bool is_listed;
    struct ca_checkpoints list;       /* rejected checkpoints have `usable` cleared */
    struct ca_checkpoint *checkpoint; /* the checkpoint being loaded or already loaded, or NULL */
    struct checkpoint_fetch fetch;
    enum err failure; /* error of the last failed download, or of the request for the list */
    char reason[512];
};

/* Prepares to load a checkpoint into `fd`. Pass either `scope`, or the `tags` that the caller wants
 * to read. With `tags`, the loader tries each scope that covers all the tags, narrowest scope
 * first. An empty list of tags selects everything that the client may read. `node` is the endpoint
 * to ask first, or CLIENT_ANY. */
void checkpoint_loader_open(struct checkpoint_loader *loader, struct ca *ca, const char *scope,
                            const struct texts *tags, int fd, uint32_t node);

/* Continues loading, and waits up to wait_ms for replies and data. Returns ERR_BUSY while in
 * progress, ERR_NONE once `checkpoint` is loaded, or ERR_NOT_FOUND if no usable checkpoint is
 * listed. Any other error comes from checkpoint_fetch_step or from the request for the list, and
 * `reason` describes it. */
MUST_USE enum err checkpoint_loader_step(struct checkpoint_loader *loader, uint32_t wait_ms);

/* Marks the current checkpoint as unusable, so that the next step tries another checkpoint. */
void checkpoint_loader_reject(struct checkpoint_loader *loader, enum err err, const char *reason);

/* Converts an error of checkpoint_loader_step into the library's result code. */
enum ca_code checkpoint_loader_code(enum err err);

void checkpoint_loader_close(struct checkpoint_loader *loader); /* accepts a zeroed loader */

#endif
