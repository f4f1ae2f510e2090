/* dialer.h - a ZeroMQ DEALER socket that keeps one connection to an endpoint open.
 *
 * Each connection attempt uses a new socket, because libzmq's own reconnection has three problems.
 * It gives up silently after a protocol error. It resolves names in the I/O thread, where a slow
 * name server would delay all connections. And it tries only one address of a name. A new socket
 * also carries no message over from the old connection. */
#ifndef PROTOCOL_NET_DIALER_H
#define PROTOCOL_NET_DIALER_H

#include "common/keys.h"
#include "protocol/net/channel.h"
#include "protocol/net/tcp_path.h"

/* Handlers may close the dialer. */
struct dialer_options {
    void (*up)(void *owner);
    /* Called when an established connection has ended, after its last messages have been
     * handled. */
    void (*down)(void *owner);
    /* Called for each received message and ping, like the handlers in channel.h. */
    void (*message)(void *owner, struct span body);
    void (*ping)(void *owner);
    /* Called when the server has aborted 4, 8, 16, ... handshakes in a row; `dialer->unproven` has
     * the count. `is_rejected` is true if the server explicitly rejected our key. May be NULL. */
    void (*unproven)(void *owner, bool is_rejected);
    int read_ahead;
    uint32_t connect_ms;
    /* The timeout of the handshake. tcp_path_allowance_ms() is added to it. */
    uint32_t handshake_ms;
    /* The timeout for TCP to acknowledge sent data, or 0 for no limit. tcp_path_allowance_ms() is
     * added to it. */
    uint32_t acknowledge_ms;
    /* The pause between attempts starts at `retry_ms`, and doubles up to `retry_max_ms`. */
    uint32_t retry_ms, retry_max_ms;
};

enum dialer_state {
    DIALER_CLOSED,
    DIALER_WAITING,
    DIALER_RESOLVING,
    DIALER_CONNECTING,
    DIALER_GREETING,
    DIALER_UP
};

/* A zeroed dialer is closed. */
struct dialer {
    enum dialer_state state;
    struct channel channel;
    struct channel_handlers handlers;
    struct loop *loop;
    const struct dialer_options *options;
    void *owner;
    const char *endpoint;
    const struct keys *keys; /* NULL if CURVE encryption is not used */
    const uint8_t *server_key;
    struct address_lookup *lookup;
    const char *lookup_failure; /* why the last lookup failed; NULL if it succeeded */
    struct address address;     /* the address of the current attempt */
    struct tcp_path path;       /* the current connection, once it is established */
    /* The time added to timeouts to allow for a distant server (tcp_path_allowance_ms). */
    uint32_t allowance_ms;
    uint32_t timer, retry_ms, attempts, unproven;
    uint64_t began_ms; /* when the current attempt began */
    bool is_rejected;  /* the server rejected our key in the current attempt */
};

/* Starts connecting to `endpoint`. The first attempt is made in the next iteration of the event
 * loop. The options, the endpoint and the keys are borrowed until the dialer is closed; `keys` and
 * `server_key` may be NULL. Returns ERR_CONFIG if `endpoint` is invalid. */
MUST_USE enum err dialer_open(struct dialer *dialer, struct loop *loop, const char *endpoint,
                              const struct keys *keys, const uint8_t *server_key,
                              const struct dialer_options *options, void *owner);

/* Closes the dialer without calling `down`. If `lingers` is true, libzmq keeps trying for a short
 * time to deliver the messages that were already flushed to the socket. */
void dialer_close(struct dialer *dialer, bool lingers);

/* If the dialer is pausing between two attempts, shortens that pause to the minimum. */
void dialer_retry_soon(struct dialer *dialer);

/* Measures `allowance_ms` again, and adjusts the connection's TCP timeout accordingly. */
void dialer_measure(struct dialer *dialer);

/* Ends the connection, calls `down` if it was up, and connects again. */
void dialer_hang_up(struct dialer *dialer);

#endif
