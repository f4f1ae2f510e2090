/* motion.h - what a connection has shown about its link: its round trip, and whether bytes are
 * still travelling although the peer says nothing. Pure; tcp_sample.h asks the kernel. */
#ifndef PROTOCOL_ZMTP_MOTION_H
#define PROTOCOL_ZMTP_MOTION_H

#include "protocol/zmtp/tcp_sample.h"

enum {
    MOTION_ROUND_TRIP_MAX_MS = 3000,
    MOTION_ROUND_TRIPS = 3,          /* a reply, and the retransmission of a lost segment */
    MOTION_BYTES_PER_MS = 16,        /* the slowest link that is expected behind a proxy */
    MOTION_BUFFERED_MAX_MS = 400000, /* enough for the largest reply at that rate */
};

struct motion {
    uint32_t round_trips_ms[2]; /* the last two */
    bool has_round_trip;
    uint32_t kernel_round_trip_ms;
    uint64_t written;     /* bytes that the kernel has taken */
    uint64_t buffered_ms; /* until then, a proxy may still be passing them on */
    /* At the last sample: bytes that the peer had acknowledged, and those plus all that waited. */
    uint64_t acknowledged, queued;
    uint32_t segments_delivered, segments_received;
};

void motion_note_round_trip(struct motion *motion, uint64_t round_trip_ms);
void motion_note_kernel_round_trip(struct motion *motion, const struct tcp_sample *sample);

/* Returns the time to add to a limit for silence. A single slow reply does not raise it. */
uint32_t motion_allowance_ms(const struct motion *motion);

void motion_note_written(struct motion *motion, uint64_t size, uint64_t now_ms);

/* `waiting` is the number of bytes that the kernel has not taken yet. Returns true if a backlog
 * that was there at the last sample has become smaller and is still there. Bytes that are
 * acknowledged immediately do not count, because the kernel of a frozen peer does that too. */
bool motion_is_sending(struct motion *motion, const struct tcp_sample *sample, uint64_t waiting);

/* Returns true if segments have arrived since the last sample. Those after a lost one cannot be
 * read until it is retransmitted. */
bool motion_is_receiving(struct motion *motion, const struct tcp_sample *sample);

#endif
