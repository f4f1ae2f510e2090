/* listener.c - resolves an endpoint and opens a listening socket for it. */
#include "protocol/zmtp/listener.h"

#include "common/endpoint.h"
#include "common/log.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/un.h>
#include <unistd.h>

enum { BACKLOG = 16384 }; /* the kernel lowers it to net.core.somaxconn */

/* ---- addresses ------------------------------------------------------------------------------- */

static const struct address *prefer_ipv4(const struct address *found, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (found[i].at.ss_family == AF_INET)
            return &found[i];
    return &found[0];
}

/* Resolves a host name. Blocking is acceptable, because this is done once, at startup. */
static enum err look_up(const char *endpoint, struct address *address)
{
    struct address found[ADDRESSES_MAX];
    uint32_t count = 0;
    struct address_lookup *lookup = address_lookup_open(endpoint);
    enum err err = lookup != NULL ? address_lookup_wait(lookup, found, &count) : ERR_NOT_FOUND;
    address_lookup_close(lookup);
    if (err != ERR_NONE) {
        errno = EADDRNOTAVAIL;
        return ERR_CONFIG;
    }
    *address = *prefer_ipv4(found, count);
    char text[ADDRESS_TEXT_MAX];
    address_print(address, text);
    if (probe_is_loopback(text) && !probe_is_loopback(endpoint))
        log_warn(
            "name_is_loopback", kv_text("endpoint", endpoint), kv_text("address", text),
            kv_text(
                "advice",
                "other machines cannot connect; listen at an IP address, or correct /etc/hosts"));
    return ERR_NONE;
}

/* Resolves an endpoint that names an interface, such as tcp://eth0:7600, to the interface's first
 * IPv4 address. libzmq accepts this form too. */
static bool find_interface(const char *endpoint, struct address *address)
{
    char name[IF_NAMESIZE] = "", numbers[ADDRESS_TEXT_MAX];
    const char *host = endpoint + strlen("tcp://"), *colon = strrchr(endpoint, ':');
    struct ifaddrs *all = NULL;
    bool found = false;
    if (colon - host >= IF_NAMESIZE || getifaddrs(&all) != 0)
        return false;
    memcpy(name, host, (size_t)(colon - host));
    for (const struct ifaddrs *at = all; at != NULL && !found; at = at->ifa_next) {
        if (strcmp(at->ifa_name, name) != 0 || at->ifa_addr == NULL ||
            at->ifa_addr->sa_family != AF_INET)
            continue;
        struct address own = {.size = sizeof(struct sockaddr_in)};
        memcpy(&own.at, at->ifa_addr, own.size);
        address_print(&own, numbers);
        snprintf(strrchr(numbers, ':'), 8, "%s", colon);
        found = address_parse(numbers, true, address) == ERR_NONE;
    }
    freeifaddrs(all);
    return found;
}

static enum err find(const char *endpoint, struct address *address)
{
    errno = EINVAL;
    enum err err = address_parse(endpoint, true, address);
    if (err != ERR_NOT_FOUND)
        return err;
    return find_interface(endpoint, address) ? ERR_NONE : look_up(endpoint, address);
}

/* ---- sockets --------------------------------------------------------------------------------- */

static bool bind_to(int fd, const struct address *address)
{
    return bind(fd, (const struct sockaddr *)&address->at, address->size) == 0;
}

/* Binds to an address that this machine does not have yet (IP_FREEBIND, see ip(7)), because the
 * network may come up after this process. */
static bool bind_early(int fd, const struct address *address)
{
    static const int on = 1;
    char text[ADDRESS_TEXT_MAX];
    bool six = address->at.ss_family == AF_INET6;
    address_print(address, text);
    log_warn("address_missing", kv_text("endpoint", text),
             kv_text("advice", "this machine does not have the address yet; listening starts as "
                               "soon as it does. If it never will, correct the configuration"));
    return setsockopt(fd, six ? IPPROTO_IPV6 : IPPROTO_IP, six ? IPV6_FREEBIND : IP_FREEBIND, &on,
                      sizeof on) == 0 &&
           bind_to(fd, address);
}

static int open_socket(const struct address *address)
{
    static const int on = 1, off = 0;
    int fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address->at.ss_family == AF_INET6) /* [::] takes IPv4 too */
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    return fd;
}

static enum err listen_at(const struct address *address, int *fd)
{
    *fd = open_socket(address);
    if (*fd < 0)
        return ERR_SYSTEM;
    bool bound = bind_to(*fd, address) || (errno == EADDRNOTAVAIL && bind_early(*fd, address));
    if (bound && listen(*fd, BACKLOG) == 0)
        return ERR_NONE;
    int cause = errno;
    close(*fd);
    *fd = -1;
    errno = cause;
    return bound || cause == EADDRINUSE ? ERR_SYSTEM : ERR_CONFIG;
}

enum err listener_open(const char *endpoint, int *fd)
{
    struct address address;
    TRY(find(endpoint, &address));
    if (address_path(&address) != NULL)
        unlink(address_path(&address)); /* remove a socket file left by an earlier process */
    return listen_at(&address, fd);
}

enum err listener_open_again(int fd, int *again)
{
    struct address own = {.size = sizeof own.at};
    if (getsockname(fd, (struct sockaddr *)&own.at, &own.size) != 0)
        return ERR_SYSTEM;
    return listen_at(&own, again);
}

void listener_endpoint(int fd, char text[ADDRESS_TEXT_MAX])
{
    struct address own = {.size = sizeof own.at};
    text[0] = '\0';
    if (getsockname(fd, (struct sockaddr *)&own.at, &own.size) == 0)
        address_print(&own, text);
}

/* Binds port 0 to test only the address, because a running node may be using the port. */
enum err listener_check(const char *option, const char *endpoint)
{
    struct address address;
    if (endpoint == NULL || strncmp(endpoint, "tcp://", 6) != 0)
        return ERR_NONE;
    enum err err = find(endpoint, &address);
    if (err == ERR_NONE) {
        in_port_t *port = address.at.ss_family == AF_INET6
                              ? &((struct sockaddr_in6 *)(void *)&address.at)->sin6_port
                              : &((struct sockaddr_in *)(void *)&address.at)->sin_port;
        *port = 0;
        int fd = open_socket(&address);
        err = fd >= 0 && !bind_to(fd, &address) && errno == EADDRNOTAVAIL ? ERR_CONFIG : ERR_NONE;
        if (fd >= 0)
            close(fd);
    }
    if (err != ERR_NONE)
        fprintf(stderr,
                "%s: this machine does not have the address of '%s'; `ip address` shows those that "
                "it has\n",
                option, endpoint);
    return err == ERR_NONE ? ERR_NONE : ERR_CONFIG;
}
