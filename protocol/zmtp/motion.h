/* motion.h - measurements of a connection: its round-trip time, and whether bytes are still in
 * transit while the peer is silent. This module is pure; tcp_sample.h reads the kernel's
 * counters. */
#ifndef PROTOCOL_ZMTP_MOTION_H
#define PROTOCOL_ZMTP_MOTION_H

#include "protocol/zmtp/tcp_sample.h"

enum {
    MOTION_ROUND_TRIP_MAX_MS = 3000,
    /* The number of round trips added to the silence timeout: enough for a reply and for the
     * retransmission of a lost segment. */
    MOTION_ROUND_TRIPS = 3,
    MOTION_QUEUED_MAX_MS = 250, /* see motion_path_round_trip_ms */
    MOTION_BYTES_PER_MS = 16,   /* the slowest link that is expected behind a proxy */
    /* The time needed to transfer the largest reply at MOTION_BYTES_PER_MS, rounded up. */
    MOTION_BUFFERED_MAX_MS = 400000,
};

struct motion {
    uint32_t round_trips_ms[2]; /* the last two measurements, newest first */
    uint32_t least_round_trip_ms;
    bool has_round_trip;
    uint32_t kernel_round_trip_ms;
    uint64_t written;     /* total bytes written to the socket */
    uint64_t buffered_ms; /* until this time, a proxy may still be forwarding the written bytes */
    /* As of the last sample: the bytes that the peer had acknowledged, and the total of all bytes
     * written or waiting to be written. */
    uint64_t acknowledged, queued;
    uint32_t segments_delivered, segments_received;
};

void motion_note_round_trip(struct motion *motion, uint64_t round_trip_ms);
void motion_note_kernel_round_trip(struct motion *motion, const struct tcp_sample *sample);

/* Return the round trip, and the time to add to the silence timeout. A single slow reply does not
 * raise them. */
uint32_t motion_round_trip_ms(const struct motion *motion);
uint32_t motion_allowance_ms(const struct motion *motion);

/* Returns the round trip from which to size a window. A full window lengthens the round trip, and
 * would thereby grow without end. So a round trip above the least of the connection counts only up
 * to MOTION_QUEUED_MAX_MS, which still allows for a path that has become longer. */
uint32_t motion_path_round_trip_ms(const struct motion *motion);

void motion_note_written(struct motion *motion, uint64_t size, uint64_t now_ms);

/* Returns true if the peer has acknowledged more data since the last sample, but not yet everything
 * that was queued at that time. `waiting` is the number of bytes not yet written to the socket.
 * Bytes that are acknowledged immediately do not show that the peer is alive, because the kernel of
 * a frozen peer acknowledges bytes too. */
bool motion_is_sending(struct motion *motion, const struct tcp_sample *sample, uint64_t waiting);

/* Returns true if segments have arrived since the last sample. This includes segments that follow a
 * lost segment, although they cannot be read until the lost segment is retransmitted. */
bool motion_is_receiving(struct motion *motion, const struct tcp_sample *sample);

#endif
