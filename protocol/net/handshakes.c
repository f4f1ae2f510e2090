#include "protocol/net/handshakes.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

enum {
    CHECK_MS = 4,
    RECEIVED_BYTES_MAX = 4096, /* a normal peer sends about 600 bytes in its handshake */
    /* libzmq does not report which connection has completed its handshake, so we infer it from the
     * bytes written (rfc.zeromq.org/spec/26): 234 for the greeting and WELCOME, and then either 12
     * for ERROR or more than 32 for READY. */
    READY_BYTES = 260,
    /* If a host has this many pending handshakes, its handshakes are evicted first. */
    CROWD = 8,
};

union socket_name {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Returns the local port in network byte order, or 0 if the socket has no port. */
static uint16_t local_port(int fd)
{
    union socket_name name = {0};
    socklen_t size = sizeof name;
    if (getsockname(fd, &name.any, &size) != 0)
        return 0;
    if (name.any.sa_family == AF_INET6)
        return name.v6.sin6_port;
    return name.any.sa_family == AF_INET ? name.v4.sin_port : 0;
}

static void read_host(int fd, uint8_t host[16])
{
    union socket_name name = {0};
    socklen_t size = sizeof name;
    if (getpeername(fd, &name.any, &size) != 0)
        return;
    if (name.any.sa_family == AF_INET6)
        memcpy(host, &name.v6.sin6_addr, sizeof name.v6.sin6_addr);
    else
        memcpy(host, &name.v4.sin_addr, sizeof name.v4.sin_addr);
}

/* Shuts the connection down if it exceeds a limit. Returns true if it is still in its handshake.
 * Bytes that a peer sends after READY must not count toward the limit, so the count of written
 * bytes is read after the count of received bytes. */
static bool check_one(const struct handshake *handshake, uint64_t now_ms)
{
    struct tcp_path_facts facts;
    if (!tcp_path_read(handshake->path, &facts) ||
        tcp_path_written_bytes(handshake->path) >= READY_BYTES)
        return false;
    uint64_t due_ms = handshake->began_ms + HANDSHAKES_WAIT_MS;
    bool is_late = now_ms >= due_ms && now_ms >= due_ms + tcp_path_allowance_ms(handshake->path);
    if (facts.received_bytes <= RECEIVED_BYTES_MAX && !is_late)
        return true;
    /* Read the number of written bytes again, because the first reading may have been too low. */
    if (tcp_path_written_bytes(handshake->path) < READY_BYTES)
        tcp_path_shut_down(handshake->path);
    return false;
}

static void check_all(void *owner)
{
    struct handshakes *handshakes = owner;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < handshakes->count; i++)
        if (check_one(&handshakes->at[i], handshakes->loop->now_ms))
            handshakes->at[kept++] = handshakes->at[i];
    handshakes->count = kept;
    if (kept > 0)
        loop_move_timer(handshakes->loop, handshakes->timer, CHECK_MS);
}

static uint32_t count_from(const struct handshakes *handshakes, const uint8_t host[16])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < handshakes->count && count < CROWD; i++)
        count += memcmp(handshakes->at[i].host, host, sizeof handshakes->at[i].host) == 0;
    return count;
}

/* Chooses the handshake to evict: the oldest one from a host with at least CROWD handshakes. The
 * oldest overall often belongs to a distant peer, so it is chosen only if there is no such host. */
static uint32_t choose_victim(const struct handshakes *handshakes)
{
    for (uint32_t i = 0; i < handshakes->count; i++)
        if (count_from(handshakes, handshakes->at[i].host) == CROWD)
            return i;
    return 0;
}

static void make_room(struct handshakes *handshakes)
{
    uint32_t i = choose_victim(handshakes);
    struct handshake *victim = &handshakes->at[i];
    if (check_one(victim, handshakes->loop->now_ms))
        tcp_path_shut_down(victim->path);
    memmove(victim, victim + 1, (--handshakes->count - i) * sizeof *victim);
}

void handshakes_open(struct handshakes *handshakes, struct loop *loop, int listener)
{
    *handshakes = (struct handshakes){.loop = loop, .listener = listener};
    handshakes->timer = loop_add_timer(loop, CHECK_MS, 0, check_all, handshakes);
}

void handshakes_close(struct handshakes *handshakes)
{
    if (handshakes->loop != NULL)
        loop_remove(handshakes->loop, handshakes);
    *handshakes = (struct handshakes){0};
}

/* Ignores `fd` if its local port is not the listener's port, because libzmq may have closed the
 * descriptor, and its number may now belong to one of our outgoing connections. */
void handshakes_add(struct handshakes *handshakes, int fd)
{
    struct handshake added = {.path = tcp_path_of(fd), .began_ms = handshakes->loop->now_ms};
    uint16_t port = local_port(fd);
    read_host(fd, added.host);
    if (port == 0 || port != local_port(handshakes->listener) || !check_one(&added, added.began_ms))
        return;
    if (handshakes->count == HANDSHAKES_MAX)
        make_room(handshakes);
    if (handshakes->count == 0)
        loop_move_timer(handshakes->loop, handshakes->timer, CHECK_MS);
    handshakes->at[handshakes->count++] = added;
}
