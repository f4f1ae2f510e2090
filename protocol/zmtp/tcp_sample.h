/* tcp_sample.h - the kernel's counters of a TCP connection. */
#ifndef PROTOCOL_ZMTP_TCP_SAMPLE_H
#define PROTOCOL_ZMTP_TCP_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

struct tcp_sample {
    uint32_t unacknowledged; /* bytes in the send buffer */
    /* Counts of data segments, including those that arrived out of order. */
    uint32_t segments_delivered, segments_received;
    uint32_t round_trip_ms;
    uint32_t least_round_trip_ms;
    uint32_t segments_sent, segments_resent; /* `segments_sent` includes the retransmissions */
    uint32_t segments_in_flight;
    uint32_t peer_window; /* in bytes */
};

/* Returns false if the descriptor is not a TCP socket. Counters that the kernel lacks are 0. */
bool tcp_sample_read(int fd, struct tcp_sample *sample);

#endif
