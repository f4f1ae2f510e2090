/* source_servers.h - discovery for a server with credentials. It sends a hello to each given
 * address, and bootstraps a cluster with those servers or joins their cluster (introduction.h,
 * join.h).
 *
 * The servers found are passed to the consensus process as hints (an endpoint and a public key). A
 * server is passed on only if the certificate authority has signed its public key as a server key,
 * or if it is already a member. */
#ifndef DISCOVERY_SOURCE_SERVERS_H
#define DISCOVERY_SOURCE_SERVERS_H

#include "common/service.h"
#include "discovery/introduction.h"
#include "discovery/join_requests.h"
#include "protocol/log/certificate.h"
#include "protocol/net/rpc.h"

struct source_servers {
    struct service_base *base;
    const char *keyed_listen; /* the option api/keyed_listen, or NULL */
    /* Called when the hints may have changed. If `asks` is true, the owner should also ask the
     * consensus process for the state of this server. */
    void (*on_change)(void *owner, bool asks);
    void *owner;
    struct credentials credentials;
    struct authorities authorities;
    struct keys keys; /* the key pair of this node */
    struct zmtp_socket_handlers handlers;
    struct zmtp_socket socket;
    struct conn conns[CONTACTS_MAX];
    struct introduction introduction;
    /* The number of addresses from the options. They are the first entries of `introduction.at`. */
    uint32_t listed;
    enum introduction_phase phase;
    struct join join;
    /* The index in `introduction.at` of the peer through which this server joins the cluster. */
    uint32_t contact;
    struct join_requests requests;
    uint64_t look_end_ms, hello_due_ms;
    uint32_t timer;
    /* Set one second after the first hellos were sent. Once it is set, the server decides whether
     * to bootstrap or join without waiting for every address to reply. */
    bool decides;
    bool is_unsettled; /* there is no leader, or a member cannot be reached */
    bool sleeps;
    char reason[INTRODUCTION_REASON_MAX]; /* what this server is waiting for, or empty */
};

/* Both functions return ERR_CONFIG if an address is invalid, and explain why on stderr.
 * source_servers_open fails in the same way if the credentials are invalid. */
MUST_USE enum err source_servers_check(const struct service_base *base);
MUST_USE enum err source_servers_open(struct source_servers *source, struct service_base *base,
                                      void (*on_change)(void *owner, bool asks), void *owner);
void source_servers_close(struct source_servers *source);

/* Records the state of this server, as reported by consensus. */
void source_servers_set_self(struct source_servers *source, const struct message_hinted *hinted);

/* Replaces the addresses that other discovery sources have found. The addresses from the options
 * are kept. */
void source_servers_set_found(struct source_servers *source, const char *const *endpoints,
                              uint32_t count);

enum { SOURCE_SERVERS_HINTS_MAX = 2 * CONTACTS_MAX };

/* Fills `hints` with hints for the servers that have replied, and returns the number of hints. The
 * cluster members that this server learned of while joining are listed separately, in
 * `source->join.members`. */
uint32_t source_servers_list_hints(const struct source_servers *source,
                                   struct found_server hints[SOURCE_SERVERS_HINTS_MAX]);

#endif
