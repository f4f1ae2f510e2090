#include "protocol/net/wildcard.h"

#include "common/text.h"

#include <unistd.h>

struct families {
    bool has_ipv4, has_ipv6;
};

static void add_family(struct families *families, const char *server)
{
    char endpoint[SERVER_ADDRESS_MAX];
    struct address address;
    const char *reason;
    if (server == NULL || !server_address_parse(server, endpoint, &reason) ||
        address_parse(endpoint, false, &address) != ERR_NONE)
        return;
    families->has_ipv4 |= address.at.ss_family == AF_INET;
    families->has_ipv6 |= address.at.ss_family == AF_INET6;
}

static bool kernel_has_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

static bool uses_ipv6(const struct service_base *base, const char *advertise)
{
    struct families families = {0};
    add_family(&families, advertise);
    add_family(&families, base->address);
    add_family(&families, base->join);
    for (uint32_t i = 0; i < base->servers.count; i++)
        add_family(&families, base->servers.at[i]);
    return families.has_ipv6 || (!families.has_ipv4 && server_address_has_own_ipv6());
}

const char *wildcard_resolve(const struct service_base *base, const char *listen,
                             const char *advertise, char text[SERVER_ADDRESS_MAX])
{
    bool adds_ipv6 = listen != NULL && string_starts_with(listen, "tcp://*:") &&
                     uses_ipv6(base, advertise) && kernel_has_ipv6();
    return adds_ipv6 && endpoint_replace_host(listen, "::", text) ? text : listen;
}
