/* zmtp_gaps.h - saves memory when many connections send the same payload (payloads.h), by leaving
 * gaps for it in their output buffers.
 *
 * A frame is first written and encrypted as usual, which determines its nonce and its MAC. The part
 * of the frame that holds a shared payload is then removed from the buffer, leaving a gap. Just
 * before that part is sent, it is copied from the payload and encrypted again with the same nonce.
 * The result is identical to the removed bytes, so the peer sees no difference. More frames can be
 * appended while a gap exists. Gaps must not be used with an output buffer that reports allocation
 * failures (`soft` in bytes.h). */
#ifndef PROTOCOL_ZMTP_ZMTP_GAPS_H
#define PROTOCOL_ZMTP_ZMTP_GAPS_H

#include "protocol/zmtp/payloads.h"
#include "protocol/zmtp/zmtp.h"

struct zmtp_gap_source {
    struct payload *payload;
    size_t at, size; /* a byte range of the payload */
};

/* Cuts a range out of the frame that was written last. The range ends `following` bytes before the
 * end of the frame, and its plaintext must equal `source`. Takes a reference of its own to the
 * payload. */
void zmtp_gaps_cut(struct zmtp *zmtp, struct zmtp_gap_source source, size_t following);

/* Writes the next bytes to be sent into the buffer, with the gaps filled, and returns them. */
struct span zmtp_gaps_fill(const struct zmtp *zmtp, uint8_t *buffer, size_t capacity);

/* For zmtp.c. Notes that `size` bytes were sent, and returns how many of them were not in gaps. */
size_t zmtp_gaps_advance(struct zmtp *zmtp, size_t size);
void zmtp_gaps_close(struct zmtp *zmtp);

#endif
