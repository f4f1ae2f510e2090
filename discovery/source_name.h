/* source_name.h - if the option node/server is a single DNS name, periodically resolves it to the
 * addresses of the servers (protocol/net/server_name.h).
 *
 * While the name has only one address, the server is contacted by that name. After a failed lookup,
 * the previous addresses are kept. */
#ifndef DISCOVERY_SOURCE_NAME_H
#define DISCOVERY_SOURCE_NAME_H

#include "common/service.h"
#include "protocol/net/server_name.h"

struct source_name {
    struct loop *loop;
    void (*on_answer)(void *owner); /* called when `last` has changed */
    void *owner;
    char endpoint[SERVER_ADDRESS_MAX];
    struct address_lookup *lookup; /* NULL if no lookup is in flight */
    uint32_t timer, pause_ms;
    /* The last set of addresses; empty until the name resolves to more than one server. */
    struct server_name last;
};

/* Starts the lookups. Does nothing if `join` is set, or if node/server is not a single DNS name. */
void source_name_open(struct source_name *source, struct service_base *base);
void source_name_close(struct source_name *source);

#endif
