/* channel.h - a ROUTER or DEALER socket of libzmq in an event loop, which carries messages.
 *
 * Every ZeroMQ message wakes an I/O thread at each end, so the messages of one turn travel to a
 * destination as one batch: the byte 0xc1, which msgpack never uses, and then each message after
 * its size in 4 bytes. A batch without messages is a ping. Earlier releases know only one message
 * per frame. A channel receives both forms, and sends batches only where its owner enables them.
 *
 * Who is at the other end, and when a connection is given up, is decided by link.h and
 * peer_link.h. */
#ifndef PROTOCOL_NET_CHANNEL_H
#define PROTOCOL_NET_CHANNEL_H

#include "common/loop.h"
#include "protocol/net/bound_endpoint.h"

struct message;

/* Bytes that may wait in this process for a destination that does not read. */
#define CHANNEL_BACKLOG_MAX MiB(64)

enum channel_event {
    CHANNEL_CONNECTED,    /* a DEALER has a connection, and begins the handshake */
    CHANNEL_READY,        /* the handshake of a DEALER has succeeded */
    CHANNEL_KEY_REJECTED, /* the server does not accept the key of a DEALER */
    CHANNEL_ENDED,        /* a connection has ended, or a DEALER could not make one */
};

/* A route identifies a connection of a ROUTER and is never used again. It is 0 at a DEALER.
 * Handlers may close the channel. */
struct channel_handlers {
    /* `body` is borrowed. It is empty if the frame was malformed. */
    void (*message)(void *owner, uint64_t route, struct span body);
    /* May be NULL: a ping is then malformed. */
    void (*ping)(void *owner, uint64_t route);
    /* `fd` is the descriptor of the connection. Events can overtake messages, and messages events.
     * May be NULL, if `settled` is too. */
    void (*event)(void *owner, enum channel_event event, int fd);
    /* Everything that arrived before the last CHANNEL_ENDED or channel_settle has been handled. */
    void (*settled)(void *owner);
    /* How many frames of one connection libzmq reads ahead of the handlers. */
    int read_ahead;
};

struct channel_frame;

/* Zeroed is closed. */
struct channel {
    void *socket, *monitor;
    struct loop *loop;
    const struct channel_handlers *handlers;
    void *owner;
    struct bound_endpoint bound; /* of a ROUTER */
    struct channel_frame *frame; /* the one that is being handled */
    struct span unread;          /* its remaining messages */
    uint64_t route;              /* its sender */
    uint32_t frames_to_settle;   /* 0: `settled` is not due */
    bool is_router, is_batch;    /* is_batch: that frame is one */
    bool is_paused;              /* see channel_set_paused */
    bool has_sent;               /* since the socket was last checked for input */
};

struct channel_backlog;

/* The messages for one destination. Zeroed is empty, without batches, for a DEALER. */
struct channel_queue {
    uint64_t route;
    bool batches; /* the destination understands them */
    struct bytes pending;
    struct channel_backlog *backlog; /* what libzmq has not sent yet */
};

/* The caller holds the context of the loop (loop_acquire_context) while the channel is open.
 * Returns ERR_SYSTEM if no descriptor is free. */
MUST_USE enum err channel_open(struct channel *channel, struct loop *loop, bool is_router,
                               const struct channel_handlers *handlers, void *owner);

/* With `lingers`, what was flushed is still sent for a short time. Removes the path of a ROUTER. */
void channel_close(struct channel *channel, bool lingers);

/* Sets an integer option of libzmq. */
void channel_set_option(struct channel *channel, int option, int value);

/* Binds a ROUTER. Returns the errors of listener_open, with the details in errno. */
MUST_USE enum err channel_listen(struct channel *channel, const char *endpoint);

/* Binds the path of a ROUTER again if it was removed. */
void channel_keep_path(struct channel *channel);

/* Connects a DEALER, once: after CHANNEL_ENDED it must be closed. The owner sends only after
 * CHANNEL_READY. Returns ERR_SYSTEM if libzmq rejects the address. */
MUST_USE enum err channel_connect(struct channel *channel, const struct address *address);

/* Adds a message, which leaves with the next channel_flush at the latest. Returns ERR_BUSY, and
 * adds nothing, if CHANNEL_BACKLOG_MAX bytes are waiting. */
MUST_USE enum err channel_send(struct channel *channel, struct channel_queue *queue,
                               const struct message *message);

/* Hands the pending messages to libzmq. They are lost if the connection has ended. */
void channel_flush(struct channel *channel, struct channel_queue *queue);

/* Returns the bytes that have been flushed, and that libzmq has not sent yet. */
size_t channel_backlog_bytes(const struct channel_queue *queue);

/* A paused channel handles no messages. They wait in libzmq, and then at their senders. */
void channel_set_paused(struct channel *channel, bool is_paused);

/* Drops the pending messages, and leaves the queue zeroed. */
void channel_queue_close(struct channel_queue *queue);

/* Send one frame immediately. They return false if the connection has ended. */
bool channel_reply(struct channel *channel, uint64_t route, const struct message *message);
bool channel_ping(struct channel *channel, uint64_t route);

/* Must be called at the end of each turn, after the flushes: sending can consume the event that
 * would wake the loop for input. */
void channel_end_turn(struct channel *channel);

/* Handles the events that have occurred so far. */
void channel_read_events(struct channel *channel);

/* Requests a call of `settled`. */
void channel_settle(struct channel *channel);

/* Returns true if the DEALER at this route is a channel, and therefore understands batches. */
bool channel_route_takes_batches(uint64_t route);

/* The following describe the sender of the message that is being handled. */

/* Returns a metadata property of libzmq, such as "User-Id", or NULL. */
const char *channel_sender_property(const struct channel *channel, const char *name);
int channel_sender_fd(const struct channel *channel);

#endif
