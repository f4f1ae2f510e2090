/* lingering.h - keeps the socket of a rejected request open until its client has stopped sending.
 *
 * Closing a socket with unread input resets the connection, and a client that is still sending its
 * body then never sees the reply (RFC 9112, section 9.6). */
#ifndef GATEWAY_HTTP_LINGERING_H
#define GATEWAY_HTTP_LINGERING_H

#include <poll.h>
#include <stdint.h>

/* A socket is closed after LINGERING_MS without input. Input beyond the first LINGERING_BYTES does
 * not extend this deadline. */
enum { LINGERING_MAX = 64, LINGERING_MS = 30000, LINGERING_BYTES = 16 << 20 };

struct lingering_socket {
    int fd;
    uint64_t end_ms, discarded;
};

/* A zeroed struct is empty. The oldest socket comes first. */
struct lingering {
    struct lingering_socket at[LINGERING_MAX];
    uint32_t count;
};

/* Duplicates `fd` to keep its socket open. If LINGERING_MAX sockets are already being kept, closes
 * the oldest socket first. */
void lingering_add(struct lingering *lingering, int fd);

/* Fills in one entry of `fds` for each socket, and returns the number of entries. */
uint32_t lingering_fds(const struct lingering *lingering, struct pollfd fds[LINGERING_MAX]);

/* Discards pending input, and closes each socket whose input has ended or whose deadline has
 * passed. */
void lingering_drain(struct lingering *lingering);

void lingering_close(struct lingering *lingering);

#endif
