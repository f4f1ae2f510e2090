/* cluster_handle.h - the client handle of one thread, kept usable for as long as the gateway runs.
 *
 * The client library reads a renewed credentials file only after a node has denied a request. If
 * the gateway relied on that, its threads could have different permissions, and the shared buffer
 * of changes (change_ring.h) could lack changes that an event stream may read. Each handle is
 * therefore reopened when the file changes. */
#ifndef GATEWAY_CLUSTER_CLUSTER_HANDLE_H
#define GATEWAY_CLUSTER_CLUSTER_HANDLE_H

#include "gateway/cluster/cluster_access.h"

struct cluster_handle {
    /* The owner sets the next four fields, which are passed to cluster_access_open. The timeout in
     * `options` restarts whenever a request makes progress. */
    const struct cluster_access *access;
    struct ca_options options;
    int only;
    const char *endpoint; /* NULL, or an endpoint to use instead of the configured ones */

    struct ca *ca;    /* NULL while the handle is closed */
    uint64_t version; /* version of the credentials file that `ca` has read; 0 without a file */
    uint64_t tried;   /* the version that was last tried, even if opening failed */
    bool is_pinned;   /* `ca` is still borrowed, so a new credentials file must not replace it */
};

/* Returns the handle, borrowed until the next call, or NULL if none can be opened. If a changed
 * credentials file cannot be used, the old handle is kept.
 *
 * A read normally waits until its node has all changes that the handle has seen. This function
 * makes the handle forget those changes, because a restore may have removed them from the log. */
struct ca *cluster_handle_get(struct cluster_handle *handle);

/* A handle learns the members from a node, so one that is opened while the configured nodes are
 * down cannot. A thread with an open handle calls this regularly, to pass on the members that it
 * uses. */
void cluster_handle_share_nodes(const struct cluster_handle *handle);

/* True if the credentials file has changed since cluster_handle_get. */
bool cluster_handle_is_outdated(const struct cluster_handle *handle);

/* Closes the handle. The next cluster_handle_get opens it again. */
void cluster_handle_close(struct cluster_handle *handle);

#endif
