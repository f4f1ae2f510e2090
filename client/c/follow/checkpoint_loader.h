/* checkpoint_loader.h - finds the newest checkpoint of a scope that is intact, and copies it. */
#ifndef CLIENT_C_FOLLOW_CHECKPOINT_LOADER_H
#define CLIENT_C_FOLLOW_CHECKPOINT_LOADER_H

#include "client/c/checkpoint/checkpoint_fetch.h"
#include "client/c/handle/client.h"

struct checkpoint_loader {
    struct ca *ca;
    const char *scope;        /* lent; NULL: any scope that covers `tags` */
    const struct texts *tags; /* lent */
    int fd;                   /* of the copy, lent */
    uint32_t node;            /* to be asked for the list */
    struct client_request *request;
    bool is_listed;
    struct ca_checkpoints list;       /* those that were rejected are no longer `usable` */
    struct ca_checkpoint *checkpoint; /* that is being loaded, or is loaded; NULL: none */
    struct checkpoint_fetch fetch;
    enum err failure; /* of the last one, or of the list */
    char reason[512];
};

/* Give either a scope, or the tags of a follower. For tags, the scopes that cover all of them are
 * tried, the narrowest first. An empty list stands for all that the client may read.
 * `node` is the endpoint to ask first, or CLIENT_ANY. */
void checkpoint_loader_open(struct checkpoint_loader *loader, struct ca *ca, const char *scope,
                            const struct texts *tags, int fd, uint32_t node);

/* Goes on, and waits up to wait_ms for replies and data. ERR_BUSY: it is not done yet.
 * ERR_NONE: `checkpoint` is loaded.  ERR_NOT_FOUND: none is listed that the log continues.
 * Otherwise none could be loaded, and `reason` says why: as checkpoint_fetch_step, or an error of
 * the request for the list. */
MUST_USE enum err checkpoint_loader_step(struct checkpoint_loader *loader, uint32_t wait_ms);

/* The checkpoint that is loaded cannot be used: the next step goes on with another one. */
void checkpoint_loader_reject(struct checkpoint_loader *loader, enum err err, const char *reason);

/* What the library returns for such an error. */
enum ca_code checkpoint_loader_code(enum err err);

void checkpoint_loader_close(struct checkpoint_loader *loader); /* a zeroed one is fine */

#endif
