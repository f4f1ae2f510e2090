/* address_cache.h - the IP address at which each member was last reached.
 *
 * After a restart, DNS may still return the former address of a member that has moved, or nothing.
 * The cache is kept in identity/peer-addresses so that this server finds the member anyway. A
 * cached address is only a hint: the file is not synced, and a peer must authenticate with its key
 * pair wherever it is reached. */
#ifndef CONSENSUS_ADDRESS_CACHE_H
#define CONSENSUS_ADDRESS_CACHE_H

#include "consensus/raft/raft.h"

/* A zeroed cache is empty and has no file. */
struct address_cache {
    const char *data;
    uint32_t count;
    struct address_cache_entry {
        char endpoint[RAFT_ENDPOINT_MAX]; /* the member's endpoint in the Raft configuration */
        char address[RAFT_ENDPOINT_MAX];  /* tcp://IP:PORT */
    } at[RAFT_PEERS_MAX];                 /* oldest first */
};

/* Loads the cache from the data directory `data`; that string is borrowed. Invalid lines are
 * skipped. */
void address_cache_open(struct address_cache *cache, const char *data);

/* Returns the member's address, or "" if none is known. The string is valid until the cache is next
 * modified. */
const char *address_cache_find(const struct address_cache *cache, const char *endpoint);

/* Records that the member with this endpoint was reached at `address`, and writes the file if the
 * address has changed. */
void address_cache_set(struct address_cache *cache, const char *endpoint, const char *address);

#endif
