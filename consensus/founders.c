#include "consensus/founders.h"

#include "common/credentials.h"
#include "common/endpoint.h"
#include "protocol/net/server_name.h"

#include <stdio.h>

enum { VOTERS_MAX = 9 };

static enum err parse(const char *text, char endpoint[SERVER_ADDRESS_MAX])
{
    const char *reason;
    if (server_address_parse(text, endpoint, &reason))
        return ERR_NONE;
    fprintf(stderr, "node/server: '%.100s': %s\n", text, reason);
    return ERR_CONFIG;
}

/* Where the list is one name for all servers: their addresses. None, if all are of this machine. */
static void look_up_servers(const struct service_base *base, struct server_name *name)
{
    struct address found[ADDRESSES_MAX];
    char endpoint[SERVER_ADDRESS_MAX];
    uint32_t count = 0, own = 0;
    struct address_lookup *lookup =
        server_name_find(&base->servers, endpoint) ? address_lookup_open(endpoint) : NULL;
    if (lookup != NULL && address_lookup_wait(lookup, found, &count) != ERR_NONE)
        count = 0;
    address_lookup_close(lookup);
    server_name_fill(name, found, count);
    for (uint32_t i = 0; i < name->count; i++)
        own += server_address_is_own(name->at[i]);
    if (own == name->count)
        name->count = 0;
}

/* False: none of them is of this machine. */
static bool find_own(const struct server_name *name, char host[SERVER_ADDRESS_MAX])
{
    char port[8];
    for (uint32_t i = 0; i < name->count; i++)
        if (server_address_is_own(name->at[i]) && probe_split(name->at[i], host, port))
            return true;
    return false;
}

enum err founders_find_host(const struct service_base *base, char host[SERVER_ADDRESS_MAX])
{
    char endpoint[SERVER_ADDRESS_MAX], all[SERVER_ADDRESS_LIST_MAX], port[8];
    struct server_name name;
    if (base->address != NULL) {
        snprintf(host, SERVER_ADDRESS_MAX, "%s", base->address);
        return ERR_NONE;
    }
    look_up_servers(base, &name);
    if (find_own(&name, host))
        return ERR_NONE;
    for (uint32_t i = 0; i < base->servers.count && name.count == 0; i++) {
        TRY(parse(base->servers.at[i], endpoint));
        if (server_address_is_own(endpoint) && probe_split(endpoint, host, port))
            return ERR_NONE;
    }
    if (server_address_find_own(host, all) == ERR_NONE)
        return ERR_NONE;
    fprintf(stderr,
            all[0] != '\0'
                ? "node/address: this machine has several addresses (%s); say with --address which "
                  "one the other servers reach\n"
                : "node/address: this machine has no address that others can reach%s; set one with "
                  "--address\n",
            all);
    return ERR_CONFIG;
}

/* True if the list, with commas or blanks, has the name. */
static bool count_names(const char *list, const char *own, uint64_t *count)
{
    bool found = false;
    for (*count = 0; *list != '\0';) {
        size_t size = strcspn(list, ", ");
        *count += size > 0;
        found = found || (size == strlen(own) && strncmp(list, own, size) == 0);
        list += size + (list[size] != '\0');
    }
    return found;
}

static enum err count_expected(const struct service_base *base, uint64_t *count)
{
    SCOPED(credentials) own = {0};
    char wrong[CREDENTIALS_WRONG_MAX];
    if (credentials_read(&own, base->credentials, wrong) != ERR_NONE) {
        fprintf(stderr, "node/credentials: %s\n", wrong);
        return ERR_CONFIG;
    }
    if (!count_names(base->expect, own.name, count))
        *count = 0;
    return ERR_NONE;
}

static enum err count_servers(const struct service_base *base, const char *host, uint64_t *count)
{
    char endpoints[OPTION_LIST_MAX][SERVER_ADDRESS_MAX], at[128], port[8];
    struct server_name name;
    bool found = false;
    look_up_servers(base, &name);
    for (uint32_t i = 0; i < name.count; i++)
        found = found || (probe_split(name.at[i], at, port) && strcmp(at, host) == 0);
    *count = found ? name.count : 0;
    if (name.count > 0)
        return ERR_NONE;
    for (uint32_t i = 0; i < base->servers.count; i++) {
        char *endpoint = endpoints[*count];
        bool again = false;
        TRY(parse(base->servers.at[i], endpoint));
        for (uint64_t j = 0; j < *count; j++)
            again = again || strcmp(endpoint, endpoints[j]) == 0;
        found = found || (probe_split(endpoint, at, port) && strcmp(at, host) == 0);
        *count += !again;
    }
    if (!found)
        *count = 0;
    return ERR_NONE;
}

enum err founders_count(const struct service_base *base, const char *host, uint64_t *count)
{
    TRY(base->expect != NULL ? count_expected(base, count) : count_servers(base, host, count));
    if (*count <= VOTERS_MAX)
        return ERR_NONE;
    fprintf(stderr, "node/%s: at most 9 servers found a cluster; others join it later\n",
            base->expect != NULL ? "expect" : "server");
    return ERR_CONFIG;
}
