/* server_name.h - a host name that resolves to the addresses of several servers. */
#ifndef PROTOCOL_NET_SERVER_NAME_H
#define PROTOCOL_NET_SERVER_NAME_H

#include "common/options.h"
#include "common/endpoint.h"
#include "common/address.h"

enum { SERVER_NAME_MAX = ADDRESSES_MAX };

struct server_name {
    char at[SERVER_NAME_MAX][ADDRESS_TEXT_MAX]; /* tcp://ADDRESS:PORT */
    uint32_t count;
};

/* Returns true, and copies the endpoint, if `servers` consists of exactly one host name. A host
 * name can stand for several servers only if it is the sole item in the list. In a longer list each
 * item is one server, however many addresses it has. */
bool server_name_find(const struct option_list *servers, char endpoint[SERVER_ADDRESS_MAX]);

/* Fills `name` with the distinct IPv4 addresses in `found`, or with the IPv6 addresses if there is
 * no IPv4 address. Only one family is used, because a server may have an address in both. */
void server_name_fill(struct server_name *name, const struct address *found, uint32_t count);

#endif
