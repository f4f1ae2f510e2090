/* server_name.h - a name that stands for several servers, because it has the addresses of all. */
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

/* Only a list with nothing but one name can mean that: where several are listed, each is one
 * server, whatever addresses that has. Copies its endpoint. False: it is another list. */
bool server_name_find(const struct option_list *servers, char endpoint[SERVER_ADDRESS_MAX]);

/* Prints what a lookup has found: the IPv4 addresses, else those of IPv6, since a server may have
 * both. */
void server_name_fill(struct server_name *name, const struct address *found, uint32_t count);

#endif
