/* tcp_path.h - what the kernel knows about a TCP connection: its distance, and its bytes in motion.
 *
 * libzmq shows only whole messages. It also closes its descriptors in another thread, so a path
 * remembers which socket it was, and reports nothing once the number belongs to another one. */
#ifndef PROTOCOL_NET_TCP_PATH_H
#define PROTOCOL_NET_TCP_PATH_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed is no connection. It does not own the descriptor. */
struct tcp_path {
    int fd;
    uint64_t inode;
};

struct tcp_path_facts {
    uint32_t round_trip_ms; /* 0 on a local network */
    uint32_t quiet_ms;      /* since the last data arrived */
    uint64_t received_bytes;
};

struct tcp_path tcp_path_of(int fd);

/* Returns false, and zeroes the facts, if the connection has been closed or does not use TCP. */
bool tcp_path_read(struct tcp_path path, struct tcp_path_facts *facts);

/* Returns 0 where tcp_path_read returns false. */
uint32_t tcp_path_round_trip_ms(struct tcp_path path);

/* What a time limit adds for a distant server: enough for a handshake, or for a packet that is lost
 * several times. */
uint32_t tcp_path_allowance_ms(struct tcp_path path);

/* Returns the bytes that were written to the connection, or 0 if that is not known. */
uint64_t tcp_path_written_bytes(struct tcp_path path);

/* The kernel ends the connection if what was sent is not acknowledged for so long. */
void tcp_path_set_timeout(struct tcp_path path, uint32_t timeout_ms);

/* Ends the connection. Its owner sees that as a hang-up, and closes the descriptor. */
void tcp_path_shut_down(struct tcp_path path);

#endif
