/* new_connection.h - finds out whether this machine can still connect to the cluster.
 *
 * An established connection that still works does not prove that a new connection can be opened.
 * New firewall rules usually do not affect established connections, and only a new connection
 * repeats the DNS lookup and the authentication. */
#ifndef DELIVERY_SYNC_NEW_CONNECTION_H
#define DELIVERY_SYNC_NEW_CONNECTION_H

#include "delivery/sync/hook.h"

struct new_connection {
    /* Opens a client handle the way `sync` does at startup, and reports errors on stderr. */
    enum ca_code (*open)(const void *owner, const struct ca_options *options, struct ca **ca);
    const void *owner;
    const char *prefix; /* the credentials must be allowed to read this prefix */
    struct ca *in_use;  /* the existing handle, which is kept alive during the check */
};

/* Tries for `wait_ms` to get a reply from any node through a new handle. Returns ERR_UNREACHABLE
 * with the reason in `failure`, or ERR_ABORTED after a stop signal or if the `poll` callback
 * returns false. */
MUST_USE enum err new_connection_check(const struct new_connection *connection,
                                       struct hook_poll poll, uint64_t wait_ms,
                                       struct failure *failure);

#endif
