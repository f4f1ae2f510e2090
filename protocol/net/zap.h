/* zap.h - the ZAP handler (rfc.zeromq.org/spec/27): who may connect to the sockets of libzmq (Z1,
 * Z2).
 *
 * Without a handler libzmq accepts everybody, so zap_open proves that the handler replies before a
 * socket is bound. Sockets of zmtp_socket.h check keys themselves. */
#ifndef PROTOCOL_NET_ZAP_H
#define PROTOCOL_NET_ZAP_H

#include "common/keys.h"
#include "common/loop.h"

/* The ZAP domain of clients. On a plain endpoint everybody may connect, on a keyed one those whose
 * key is allowed. The messages of such a client have its key, as text, in the property User-Id. */
#define ZAP_CLIENT "client"

/* The ZAP domain of other servers. They always need an allowed key, which is in User-Id too. */
#define ZAP_PEER "peer"

typedef bool zap_allow(void *owner, const uint8_t key[KEY_SIZE]);

struct zap {
    void *socket;
    struct loop *loop;
    zap_allow *allow;
    void *owner;
    uint64_t accepted, refused;
    char address[64]; /* while `allow` is called: the IP address of the caller, or empty */
};

/* ERR_SYSTEM: the handler could not be bound, or did not refuse a test request. */
MUST_USE enum err zap_open(struct zap *zap, struct loop *loop, void *context, zap_allow *allow,
                           void *owner);
void zap_close(struct zap *zap);

/* Lets a listening socket ask the handler, and limits the time of a handshake. To be called before
 * the socket is bound. ERR_SYSTEM. */
MUST_USE enum err zap_protect(void *socket, const char *domain);

struct handshakes;

/* Counts the connections to a listening socket that end during their handshake: other protocols, an
 * old version of ZMTP, a wrong mechanism, silence. libzmq closes them without a report. Logged when
 * the first one came, and each time their number has doubled. */
struct zap_watch {
    void *socket, *monitor;
    struct loop *loop;
    const char *port;           /* name of the socket, for people */
    uint64_t accepted, greeted; /* greeted: the handshake is complete */
    uint64_t abandoned;         /* the caller closed the connection during the handshake */
    uint64_t settled; /* of the accepted: those whose handshake has ended when the timer fires */
    uint64_t reported;
    const struct zap *zap;         /* if set, the keys that it refuses are not counted here too */
    struct handshakes *handshakes; /* if set, it is given each connection */
    uint32_t timer;
    bool settling;
};

/* To be called before the socket is bound. The watch is closed before the socket. ERR_SYSTEM. */
MUST_USE enum err zap_watch_open(struct zap_watch *watch, struct loop *loop, void *context,
                                 void *socket, const char *port);
void zap_watch_close(struct zap_watch *watch);

#endif
