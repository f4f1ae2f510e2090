/* zmtp_frame.h - writes the frames and commands of ZMTP, directly at the end of the output buffer.
 *
 * With CURVE a frame is encrypted when it is complete. Frames that arrive are parsed by zmtp.c. */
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

/* zmtp_frame_begin returns a borrowed buffer. The caller appends the body of the frame to it, and
 * then calls zmtp_frame_end. The connection must be ZMTP_READY. ERR_NOMEM is possible only if the
 * buffer reports allocation failures (`soft` in bytes.h), and means that the whole message was
 * dropped. */
struct bytes *zmtp_frame_begin(struct zmtp *zmtp);
MUST_USE enum err zmtp_frame_end(struct zmtp *zmtp, bool more);

/* Writes a whole frame: calls zmtp_frame_begin, copies the body, and calls zmtp_frame_end. */
MUST_USE enum err zmtp_frame_append(struct zmtp *zmtp, struct span body, bool more);

/* Appends a command. The connection must be ZMTP_READY. If memory runs out, the command is dropped,
 * and the peer notices only that the connection is silent. */
void zmtp_command_append(struct zmtp *zmtp, const char *name, struct span body);

/* Appends a PING, which the peer answers with a PONG. */
void zmtp_ping(struct zmtp *zmtp);

/* Appends a PING with a stamp. The peer echoes the stamp in its PONG, and the echoed stamp is
 * stored in zmtp->pong. */
void zmtp_ping_stamped(struct zmtp *zmtp, uint32_t stamp);

/* These functions write a handshake command, without encrypting it. zmtp_command_begin must be
 * followed by zmtp_command_end or zmtp_command_drop. */
struct bytes *zmtp_command_begin(struct zmtp *zmtp);
MUST_USE enum err zmtp_command_end(struct zmtp *zmtp);
void zmtp_command_drop(struct zmtp *zmtp);

#endif
