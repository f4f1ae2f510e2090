/* source_dns.h - periodically looks up the servers in DNS (srv_lookup.h).
 *
 * The lookup is repeated every 2 s while there is no leader or a member cannot be reached. All SRV
 * targets are used, in order of priority; weights do not matter, because every server is contacted.
 * After a failure or an empty answer, the previous addresses are kept. */
#ifndef DISCOVERY_SOURCE_DNS_H
#define DISCOVERY_SOURCE_DNS_H

#include "common/loop.h"
#include "protocol/net/srv_lookup.h"

struct source_dns {
    /* `server` is the DNS server as IPV4:PORT, or NULL for the system's resolvers. */
    const char *name, *server;
    uint64_t poll_s;
    struct loop *loop;
    /* Called when an answer differs from the previous one. */
    void (*on_answer)(void *owner, const struct srv_answer *answer);
    void *owner;
    struct srv_lookup *lookup; /* NULL if no lookup is in flight */
    /* The owner sets this while there is a leader and all members are reachable. */
    bool is_settled;
    bool has_records; /* at least one lookup has returned SRV records */
    uint64_t asked_ms, pause_ms;
    struct srv_answer last;
    char failure[SRV_REASON_MAX]; /* why the last lookup failed; empty if it did not */
};

/* Returns ERR_CONFIG if `name` or `server` is invalid, and prints the expected format on stderr. */
MUST_USE enum err source_dns_open(struct source_dns *source, struct loop *loop);
void source_dns_close(struct source_dns *source);

#endif
