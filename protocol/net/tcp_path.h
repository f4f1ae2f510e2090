/* tcp_path.h - the kernel's statistics of a TCP connection: round-trip time and byte counts.
 *
 * The statistics come from the kernel because libzmq exposes only whole messages. libzmq closes its
 * descriptors in another thread, so a tcp_path records the inode of its socket, and reports nothing
 * once the descriptor has been reused. */
#ifndef PROTOCOL_NET_TCP_PATH_H
#define PROTOCOL_NET_TCP_PATH_H

#include <stdbool.h>
#include <stdint.h>

/* A zeroed path refers to no connection. A path does not own its descriptor. */
struct tcp_path {
    int fd;
    uint64_t inode;
};

struct tcp_path_facts {
    uint32_t round_trip_ms; /* 0 on a local network */
    uint32_t quiet_ms;      /* the time since data last arrived */
    uint64_t received_bytes;
};

struct tcp_path tcp_path_of(int fd);

/* Returns false, and zeroes the facts, if the connection has been closed or does not use TCP. */
bool tcp_path_read(struct tcp_path path, struct tcp_path_facts *facts);

/* Returns the round-trip time, or 0 if the connection has been closed or does not use TCP. */
uint32_t tcp_path_round_trip_ms(struct tcp_path path);

/* Returns the time to add to a timeout for a distant server: enough round trips for a handshake, or
 * for a packet that is lost several times. */
uint32_t tcp_path_allowance_ms(struct tcp_path path);

/* Returns the bytes that were written to the connection, or 0 if that is not known. */
uint64_t tcp_path_written_bytes(struct tcp_path path);

/* Makes the kernel close the connection if sent data stays unacknowledged for `timeout_ms`. */
void tcp_path_set_timeout(struct tcp_path path, uint32_t timeout_ms);

/* Ends the connection. Its owner sees that as a hang-up, and closes the descriptor. */
void tcp_path_shut_down(struct tcp_path path);

#endif
