/* zmtp.h - ZMTP 3.1 (rfc.zeromq.org/spec/37) for one connection, as ROUTER, DEALER or PUB.
 *
 * Bytes in, messages out, and the other way round. Sockets and time are in zmtp_socket.h. The
 * mechanism is NULL, or CURVE between two keys. Every ZeroMQ library can be the peer; bytes that
 * the protocol does not allow end the connection. Frames are written by zmtp_frame.h. */
#ifndef PROTOCOL_ZMTP_ZMTP_H
#define PROTOCOL_ZMTP_ZMTP_H

#include "protocol/zmtp/curve.h"

enum { ZMTP_FRAMES_MAX = 17, ZMTP_GREETING_SIZE = 64 };

struct zmtp_options {
    const char *type; /* "ROUTER" or "DEALER" */
    bool listens;     /* the peer opened the connection */
    bool soft;        /* out of memory is an error, and does not end the process */
    size_t frame_max; /* bytes of a frame, and of a message */
    /* A larger frame of up to this size does not end the connection: its middle is discarded as it
     * arrives, and its message is delivered with `is_truncated`. */
    size_t truncated_max;
    /* With CURVE, if it listens: may the peer that proved this key connect? */
    bool (*allow)(void *owner, const uint8_t key[KEY_SIZE]);
    /* A SUB socket is answered as a PUB. This needs CURVE, in which the peer names its type first.
     * Subscriptions are delivered as in ZMTP 3.0: one frame with 1 or 0, followed by the topic. */
    bool accepts_subscribers;
};

/* `own` NULL: no CURVE. `server`: the key that the peer must prove; NULL if we listen. */
struct zmtp_keys {
    const struct keys *own;
    const uint8_t *server;
};

enum zmtp_step { ZMTP_GREETING, ZMTP_HANDSHAKE, ZMTP_READY };

/* See zmtp_gaps.h. */
struct zmtp_gaps {
    struct zmtp_gap *first, *last;
    size_t bytes;     /* in the gaps */
    size_t own_bytes; /* of `out` that wait before the last gap */
};

struct zmtp {
    const struct zmtp_options *options;
    void *owner;
    enum zmtp_step step;
    bool secure;     /* the mechanism is CURVE */
    bool knows_ping; /* the peer speaks ZMTP 3.1 or later, and is no subscriber */
    bool is_subscriber;
    struct bytes in, out;
    struct zmtp_gaps gaps;
    size_t sent;          /* bytes of `out` that have left */
    size_t frame_begin;   /* in `out`: of the frame that is being written */
    size_t message_begin; /* in `out`: of its message */
    bool building;        /* more frames of the message follow */
    size_t parsed;        /* bytes of `in` */
    size_t kept_from;     /* in `in`: what is before belongs to messages already delivered */
    struct {
        size_t at, size;
    } frames[ZMTP_FRAMES_MAX]; /* in `in`: of the message that is arriving */
    uint32_t count;            /* of its frames, also of those that did not fit */
    bool is_truncated;         /* a part of it has been discarded */
    bool has_pong;             /* the owner clears it */
    uint32_t pong;             /* the stamp of the last PING that the peer has answered */
    struct curve curve;
};

/* Frames are lent until the next call of zmtp_next or zmtp_receive_buffer. */
struct zmtp_message {
    struct span frames[ZMTP_FRAMES_MAX];
    uint32_t count; /* above ZMTP_FRAMES_MAX: `frames` are not set */
    bool is_truncated;
};

/* Writes the greeting, which waits to be sent. The options are lent until the connection is closed.
 */
void zmtp_open(struct zmtp *zmtp, const struct zmtp_options *options, struct zmtp_keys keys,
               void *owner);
void zmtp_close(struct zmtp *zmtp);

/* Lends the place to receive to; NULL: out of memory. zmtp_received says how much was received. */
uint8_t *zmtp_receive_buffer(struct zmtp *zmtp, size_t *capacity);
void zmtp_received(struct zmtp *zmtp, size_t size);

/* After zmtp_next has returned ERR_NOT_FOUND: the bytes that have arrived of the next message. */
size_t zmtp_incomplete_size(const struct zmtp *zmtp);

/* After zmtp_next has returned ERR_NOT_FOUND: decrypts what has arrived of a large frame. */
void zmtp_decrypt_ahead(struct zmtp *zmtp);

/* Lends the next message. ERR_NOT_FOUND: more must be received first; `step` may have become
 * ZMTP_READY. All other errors end the connection:
 * ERR_BAD_MESSAGE: not ZMTP 3, or not allowed here.  ERR_LIMIT: a frame or message is too large.
 * ERR_DENIED: another mechanism, or a key that is not allowed.  ERR_NOMEM. */
MUST_USE enum err zmtp_next(struct zmtp *zmtp, struct zmtp_message *message);

/* Frees the buffers that are empty. No message may be borrowed. */
void zmtp_free_buffers(struct zmtp *zmtp);

/* Returns the number of bytes that wait to be sent, including those in gaps. */
static inline size_t zmtp_unsent(const struct zmtp *zmtp)
{
    return zmtp->out.size - zmtp->sent + zmtp->gaps.bytes;
}

/* Lends the bytes that wait to be sent; if there are gaps, use zmtp_gaps_fill instead. zmtp_sent
 * says how much was sent. */
struct span zmtp_waiting(const struct zmtp *zmtp);
void zmtp_sent(struct zmtp *zmtp, size_t size);

#endif
