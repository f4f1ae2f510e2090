/* zmtp_frame.h - writes the frames and commands of ZMTP, in place behind what waits to be sent.
 *
 * With CURVE a frame is encrypted when it ends. Frames that arrive are parsed by zmtp.c. */
#ifndef PROTOCOL_ZMTP_ZMTP_FRAME_H
#define PROTOCOL_ZMTP_ZMTP_FRAME_H

#include "protocol/zmtp/zmtp.h"

enum {
    ZMTP_MORE = 1,
    ZMTP_LONG = 2,
    ZMTP_COMMAND = 4,
    ZMTP_SEALED_COMMAND = 2, /* the bit that marks a command in an encrypted frame */
    ZMTP_LONG_HEAD = 9,
    ZMTP_SHORT_HEAD = 2,
};

/* Between the two calls the body of the frame is appended to the bytes that zmtp_frame_begin lends.
 * Only when the connection is ZMTP_READY. ERR_NOMEM, only with soft memory: the whole message is
 * dropped. */
struct bytes *zmtp_frame_begin(struct zmtp *zmtp);
MUST_USE enum err zmtp_frame_end(struct zmtp *zmtp, bool more);

/* Both calls in one: copies the body. */
MUST_USE enum err zmtp_frame_append(struct zmtp *zmtp, struct span body, bool more);

/* A command when the connection is ZMTP_READY. Without memory it is not sent: the peer notices the
 * silence. */
void zmtp_command_append(struct zmtp *zmtp, const char *name, struct span body);

/* The peer answers with a PONG. */
void zmtp_ping(struct zmtp *zmtp);

/* The PONG repeats the stamp, which then appears in zmtp->pong. */
void zmtp_ping_stamped(struct zmtp *zmtp, uint32_t stamp);

/* A command of the handshake, which is not encrypted here. It is ended, or dropped. */
struct bytes *zmtp_command_begin(struct zmtp *zmtp);
MUST_USE enum err zmtp_command_end(struct zmtp *zmtp);
void zmtp_command_drop(struct zmtp *zmtp);

#endif
