#include "gateway/http/listen_socket.h"

#include "common/log.h"
#include "common/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

/* Limits the unsent data that the kernel buffers for a socket. The gateway notices that a client is
 * reading only when the socket becomes writable again. With megabytes buffered, that would take so
 * long that a slow client would appear idle. */
enum { UNSENT_BYTES_MAX = 128 << 10 };

static enum err find(const char *listen, struct address *address)
{
    char endpoint[ADDRESS_TEXT_MAX];
    struct address found[ADDRESSES_MAX];
    uint32_t count = 0;
    if ((size_t)snprintf(endpoint, sizeof endpoint, "tcp://%s", listen) >= sizeof endpoint)
        return ERR_CONFIG;
    enum err err = address_parse(endpoint, true, address);
    if (err != ERR_NOT_FOUND)
        return err;
    struct address_lookup *lookup = address_lookup_open(endpoint);
    if (lookup != NULL)
        err = address_lookup_wait(lookup, found, &count);
    address_lookup_close(lookup);
    if (err == ERR_NONE && count > 0)
        *address = found[0];
    return err == ERR_NONE && count > 0 ? ERR_NONE : ERR_CONFIG;
}

enum err listen_socket_check(const char *listen, bool *is_loopback)
{
    struct address address;
    enum err err = find(listen, &address);
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)&address.at;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&address.at;
    *is_loopback = err == ERR_NONE && address.at.ss_family == AF_INET
                       ? ntohl(v4->sin_addr.s_addr) >> 24 == 127
                       : err == ERR_NONE && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
    if (err != ERR_NONE)
        fprintf(stderr,
                "changeagent-gateway: gateway/listen: '%.200s' is not HOST:PORT, as in "
                "127.0.0.1:7680 or [::1]:7680\n",
                listen);
    return err;
}

enum err listen_socket_open(const char *listen_at, int *fd)
{
    struct address address;
    int on = 1, unsent = UNSENT_BYTES_MAX;
    *fd = -1;
    TRY(find(listen_at, &address));
    *fd = socket(address.at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd >= 0) {
        setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        setsockopt(*fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    }
    if (*fd >= 0 && bind(*fd, (const struct sockaddr *)&address.at, address.size) == 0 &&
        listen(*fd, SOMAXCONN) == 0)
        return ERR_NONE;
    log_error(
        "listen_failed", kv_text("listen", listen_at), kv_text("reason", strerror(errno)),
        kv_text("advice", "another program may be using the port; port 0 selects a free one"));
    listen_socket_close(*fd);
    return ERR_CONFIG;
}

void listen_socket_close(int fd)
{
    if (fd >= 0)
        close(fd);
}

uint16_t listen_socket_port(int fd)
{
    struct sockaddr_storage at = {0};
    socklen_t size = sizeof at;
    if (getsockname(fd, (struct sockaddr *)&at, &size) != 0)
        return 0;
    return ntohs(at.ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)&at)->sin6_port
                                          : ((const struct sockaddr_in *)&at)->sin_port);
}
