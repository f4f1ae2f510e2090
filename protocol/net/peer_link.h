/* peer_link.h - messages between servers: libzmq sockets over tcp:// with CURVE, one connection per
 * direction (Z10).
 *
 * We send on the connections that we open, and receive on those that we accept. Only replies about
 * a connection itself go back on it. A message may be lost, delayed, doubled or reordered; Raft
 * expects that. A peer is identified by the key that it proves. It is accepted only while the key
 * is in our list. */
#ifndef PROTOCOL_NET_PEER_LINK_H
#define PROTOCOL_NET_PEER_LINK_H

#include "protocol/net/dialer.h"
#include "protocol/net/handshakes.h"
#include "protocol/net/zap.h"

struct message;

enum {
    PEER_LINK_PEERS_MAX = 32,
    PEER_LINK_ENDPOINT_MAX = ADDRESS_TEXT_MAX,
    PEER_LINK_RECENT_MS = 400
};

struct peer_link_handlers {
    void (*receive)(void *owner, uint32_t slot, const struct message *message);
    /* It came on the connection that we opened to this peer. */
    void (*replied)(void *owner, uint32_t slot, const struct message *message);
    void (*down)(void *owner, uint32_t slot); /* the connection to this peer ended */
    /* The peer has connected from this IP address, and has proven its key. May be NULL. */
    void (*called)(void *owner, uint32_t slot, const char *host);
};

struct peer_link;

struct peer_link_peer {
    struct peer_link *link;
    struct dialer dialer; /* closed if the endpoint is empty */
    struct channel_queue queue;
    uint64_t heard_ms;        /* when its last ping arrived */
    uint64_t route;           /* the connection that its last message came on */
    struct tcp_path incoming; /* that connection */
    uint64_t arrived_ms;      /* when a message or a ping last came on it */
    uint8_t key[KEY_SIZE];
    char endpoint[PEER_LINK_ENDPOINT_MAX];
    bool used;
};

struct peer_link {
    struct loop *loop;
    struct channel router;
    struct zap zap;
    struct zap_watch watch;
    struct handshakes handshakes;
    const struct peer_link_handlers *handlers;
    void *owner;
    struct keys keys;
    struct peer_link_peer peers[PEER_LINK_PEERS_MAX];
    uint64_t route;   /* the connection of the message that is being handled, for peer_link_reply */
    uint64_t tick_ms; /* when silence was last checked */
    uint32_t slot_count; /* the slots from here on were never used */
    uint64_t received, sent, dropped, refused;
};

/* ERR_SYSTEM: the address is in use.  ERR_CONFIG: it is not one of this machine. */
MUST_USE enum err peer_link_open(struct peer_link *link, struct loop *loop, const struct keys *keys,
                                 const char *listen, const struct peer_link_handlers *handlers,
                                 void *owner);
void peer_link_close(struct peer_link *link);

/* Where it listens, with the port that the kernel chose. Returns `text`. */
const char *peer_link_endpoint(const struct peer_link *link, char text[PEER_LINK_ENDPOINT_MAX]);

/* Accepts the key, and connects to the endpoint, which may be empty. The slot's former key is no
 * longer accepted. ERR_LIMIT, ERR_CONFIG: not a usable endpoint. */
MUST_USE enum err peer_link_set(struct peer_link *link, uint32_t slot, const uint8_t key[KEY_SIZE],
                                const char *endpoint);

/* Is our connection to this peer open, and its handshake complete? */
bool peer_link_is_up(const struct peer_link *link, uint32_t slot);

/* Lends the endpoint that was set; empty: none. */
const char *peer_link_peer_endpoint(const struct peer_link *link, uint32_t slot);

/* True while the host name of the peer is being looked up. */
bool peer_link_is_resolving(const struct peer_link *link, uint32_t slot);

/* True while our connection to the peer is in its handshake. */
bool peer_link_is_greeting(const struct peer_link *link, uint32_t slot);

/* Returns 0 if the peer is on the local network, or not connected. */
uint32_t peer_link_round_trip_ms(const struct peer_link *link, uint32_t slot);

/* True if bytes of a message have come from the peer in the last PEER_LINK_RECENT_MS, and that
 * message is not complete yet. */
bool peer_link_is_receiving(const struct peer_link *link, uint32_t slot);

/* Prints the IP address and port of a connection that is up, as an endpoint. */
void peer_link_peer_address(const struct peer_link *link, uint32_t slot,
                            char text[ADDRESS_TEXT_MAX]);

/* Drops and counts the message if it cannot be sent now. */
void peer_link_send(struct peer_link *link, uint32_t slot, const struct message *message);

/* Replies on the connection `route` of a message. False: it has ended, or the peer does not read.
 */
bool peer_link_reply(struct peer_link *link, uint64_t route, const struct message *message);

#endif
