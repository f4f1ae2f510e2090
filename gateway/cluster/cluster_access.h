/* cluster_access.h - how the threads of the gateway reach the cluster. Each thread has its own
 * client handle. */
#ifndef GATEWAY_CLUSTER_CLUSTER_ACCESS_H
#define GATEWAY_CLUSTER_CLUSTER_ACCESS_H

#include "client/config/client_config.h"
#include "protocol/log/change.h"

enum { ACCESS_ENDPOINTS_MAX = 16 };

struct cluster_access {
    struct client_config config;
    const char *endpoints[ACCESS_ENDPOINTS_MAX]; /* borrowed from config */
    uint32_t count;
};

/* Writes a message of the client library to the gateway's log. A handle uses this function unless
 * its options name another log callback. */
void cluster_access_log(void *owner, const char *line);

/* Opens a client handle with the options `base` and the gateway's credentials. It connects to the
 * configured endpoint with index `only`, or to all of them if `only` is negative. If `endpoint` is
 * not NULL, it connects to that endpoint instead. */
enum ca_code cluster_access_open(const struct cluster_access *access, const struct ca_options *base,
                                 int only, const char *endpoint, struct ca **ca);

/* Reads the credentials file, and returns when its certificate expires, in seconds since 1970.
 * Returns 0 if the gateway uses no credentials file, or the file cannot be read. */
uint64_t cluster_access_until_s(const struct cluster_access *access);

/* Converts a row of the client library to a change, whose spans are borrowed from the row. */
void cluster_access_change(const struct ca_row *row, struct change *change);

#endif
