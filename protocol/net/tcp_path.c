#include "protocol/net/tcp_path.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    /* Subtracted from the kernel's smoothed round-trip time, which includes the time by which the
     * peer delays its acknowledgements. */
    DELAYED_ACK_MS = 50,
    ROUND_TRIP_MAX_MS = 5000,
    ALLOWED_ROUND_TRIPS = 8,
};

static bool is_open(struct tcp_path path)
{
    return path.inode != 0 && tcp_path_of(path.fd).inode == path.inode;
}

/* Reads TCP_INFO. The inode is checked after the read, because the descriptor may be closed and
 * reused at any moment. */
static bool read_info(struct tcp_path path, struct tcp_info *info)
{
    socklen_t size = sizeof *info;
    *info = (struct tcp_info){0};
    return path.inode != 0 && getsockopt(path.fd, IPPROTO_TCP, TCP_INFO, info, &size) == 0 &&
           is_open(path);
}

/* Returns the minimum round-trip time, or the smoothed one minus DELAYED_ACK_MS if that is higher.
 * The smoothed value reflects queues that build up in the network. */
static uint32_t round_trip_of(const struct tcp_info *info)
{
    uint32_t least_ms = info->tcpi_min_rtt != UINT32_MAX ? info->tcpi_min_rtt / 1000 : 0;
    uint32_t smoothed_ms = info->tcpi_rtt / 1000;
    uint32_t ms = smoothed_ms > least_ms + DELAYED_ACK_MS ? smoothed_ms - DELAYED_ACK_MS : least_ms;
    return ms < ROUND_TRIP_MAX_MS ? ms : ROUND_TRIP_MAX_MS;
}

/* Returns a duplicate of the path's descriptor, or -1 if the socket has been closed. */
static int duplicate(struct tcp_path path)
{
    int fd = path.inode != 0 ? fcntl(path.fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (fd < 0 || tcp_path_of(fd).inode == path.inode)
        return fd;
    close(fd);
    return -1;
}

struct tcp_path tcp_path_of(int fd)
{
    struct stat status;
    if (fd < 0 || fstat(fd, &status) != 0 || !S_ISSOCK(status.st_mode))
        return (struct tcp_path){0};
    return (struct tcp_path){fd, status.st_ino};
}

bool tcp_path_read(struct tcp_path path, struct tcp_path_facts *facts)
{
    struct tcp_info info;
    *facts = (struct tcp_path_facts){0};
    if (!read_info(path, &info))
        return false;
    facts->round_trip_ms = round_trip_of(&info);
    facts->quiet_ms = info.tcpi_last_data_recv;
    facts->received_bytes = info.tcpi_bytes_received;
    return true;
}

uint32_t tcp_path_round_trip_ms(struct tcp_path path)
{
    struct tcp_info info;
    return read_info(path, &info) ? round_trip_of(&info) : 0;
}

uint32_t tcp_path_allowance_ms(struct tcp_path path)
{
    return ALLOWED_ROUND_TRIPS * tcp_path_round_trip_ms(path);
}

/* The acknowledged bytes are read before the unacknowledged bytes, so that bytes acknowledged
 * between the two calls are not counted twice. */
uint64_t tcp_path_written_bytes(struct tcp_path path)
{
    struct tcp_info info;
    int unacknowledged = 0;
    if (!read_info(path, &info) || ioctl(path.fd, SIOCOUTQ, &unacknowledged) != 0 || !is_open(path))
        return 0;
    return info.tcpi_bytes_acked + (uint64_t)unacknowledged;
}

void tcp_path_set_timeout(struct tcp_path path, uint32_t timeout_ms)
{
    int fd = duplicate(path);
    if (fd < 0)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    close(fd);
}

/* A linger time of 0 makes close() reset the connection. Without the reset, the kernel would keep
 * the connection open while a sender is waiting for buffer space. */
void tcp_path_shut_down(struct tcp_path path)
{
    int fd = duplicate(path);
    if (fd < 0)
        return;
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                     sizeof(struct linger));
    (void)shutdown(fd, SHUT_RDWR);
    close(fd);
}
