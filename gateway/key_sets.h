/* key_sets.h - reads the keys of signed tokens from files and HTTPS URLs, and keeps them current.
 *
 * The sets outlive a reload of the token file, so that a reload does not depend on any issuer. Only
 * the main thread calls these functions, and they never wait for the network. */
#ifndef GATEWAY_KEY_SETS_H
#define GATEWAY_KEY_SETS_H

#include "gateway/cluster/gateway.h"

/* A zeroed struct is empty. */
struct key_sets {
    struct key_set *first;
    void *transfers; /* the multi handle of libcurl, once there is a URL */
};

/* Advances the reads that are due, gives each template of `tokens` its keys, and sets the metrics.
 * Takes `tokens_lock`. Returns true if the keys of a template have changed. */
bool key_sets_update(struct key_sets *sets, struct gateway *gateway, struct tokens *tokens);

void key_sets_close(struct key_sets *sets);

#endif
