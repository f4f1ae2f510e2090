/* srv_lookup.h - asks DNS where the servers of a cluster are: SRV records (RFC 2782) of
 * _changeagent._tcp.NAME.
 *
 * The lookup uses the resolver of the C library, which applies the search domains and switches to
 * TCP for long answers. It blocks, so it runs in a thread of its own. */
#ifndef PROTOCOL_NET_SRV_LOOKUP_H
#define PROTOCOL_NET_SRV_LOOKUP_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/address.h"

enum { SRV_TARGETS_MAX = 64, SRV_REASON_MAX = 256 };

struct srv_target {
    char endpoint[ADDRESS_TEXT_MAX];
    uint16_t priority, weight;
};

struct srv_answer {
    struct srv_target at[SRV_TARGETS_MAX];
    uint32_t count;   /* 0 if DNS lists no targets */
    uint32_t dropped; /* the number of targets that did not fit; the best priorities are kept */
    bool is_declined; /* a record has the target ".", meaning that there is no such service */
    /* The endpoint of a target for which no address was found, or an empty string. */
    char unresolved[ADDRESS_TEXT_MAX];
    /* True if there is no SRV record, and the targets are the addresses of the queried name. */
    bool is_fallback;
    uint32_t ttl_s; /* the smallest TTL among the records */
};

/* Parses the response of a DNS server. Returns ERR_BAD_MESSAGE if it is malformed. */
MUST_USE enum err srv_answer_read(struct span message, struct srv_answer *answer);

struct srv_lookup;

/* Begins a lookup. `server` is the DNS server to query, as IPV4:PORT, or NULL for the system's DNS
 * servers. If `server` is given, it also resolves the targets, and the answer contains their
 * addresses instead of their host names. A name that begins with _ is queried without the service
 * prefix. For all other names, if there is no SRV record and `fallback_port` is not 0, the name is
 * resolved as a host name, and its addresses with `fallback_port` become the targets. Returns NULL
 * if the name or the server is invalid, or if there is no memory or thread. */
struct srv_lookup *srv_lookup_open(const char *name, const char *server, uint16_t fallback_port);

/* Returns ERR_BUSY until the lookup is complete, and ERR_NOT_FOUND, ERR_TIMEOUT or ERR_BAD_MESSAGE
 * if it has failed. Once the lookup is complete, `*reason` is set to a constant string that
 * explains a failure, missing targets, or the use of `fallback_port`. The string is empty if there
 * is nothing to explain. The answer is borrowed until the lookup is closed. */
MUST_USE enum err srv_lookup_result(const struct srv_lookup *lookup,
                                    const struct srv_answer **answer, const char **reason);

void srv_lookup_close(struct srv_lookup *lookup); /* `lookup` may be NULL */

#endif
