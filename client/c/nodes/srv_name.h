/* srv_name.h - resolves a client handle's srv://NAME endpoint. It looks up the SRV records of the
 * name, and repeats the lookup when they expire. */
#ifndef CLIENT_C_NODES_SRV_NAME_H
#define CLIENT_C_NODES_SRV_NAME_H

#include "client/changeagent.h"
#include "protocol/net/srv_lookup.h"

enum { SRV_NAME_POLL_MS = 5 };

/* All members are zero if the handle has no srv:// endpoint. */
struct srv_name {
    char endpoint[ADDRESS_TEXT_MAX];
    struct srv_lookup *lookup; /* NULL if no lookup is in progress */
    bool has_ended;            /* `lookup` has finished, and is kept only for its answer */
    const char *failure;       /* why the last lookup found no servers, or NULL if it succeeded */
    uint64_t ended_ms;         /* when the last lookup ended */
    uint64_t ttl_ms;           /* how long the last lookup's answer is valid */
    uint64_t found_ms;         /* when a lookup first found servers, or 0 if none has */
    /* If the name has no SRV records, it is used as a host name with this port. Set to 0 once a
     * lookup has found SRV records. */
    uint16_t fallback_port;
    /* The SRV priority of each endpoint that srv_name_tick returned. */
    uint16_t priorities[SRV_TARGETS_MAX];
};

/* Begins the first lookup. Returns false if the name is invalid, or if `srv` is already open. */
bool srv_name_open(struct srv_name *srv, const char *endpoint, bool has_keys);
void srv_name_close(struct srv_name *srv);

/* Begins a lookup when the last answer expires, and once a second while no node replies. When a
 * lookup has found servers, returns their count, and fills `endpoints` in the order of preference.
 * The endpoints are borrowed until the next call. */
uint32_t srv_name_tick(struct ca *ca, uint64_t now_ms, struct span endpoints[SRV_TARGETS_MAX]);

/* Returns true if the handle has an srv:// endpoint, and DNS has never listed a server for it. */
bool srv_name_is_pending(const struct srv_name *srv);

/* Returns true while a server with a better SRV priority than the current server is still
 * connecting, but only for a short time after the first DNS answer. */
bool srv_name_awaits_preferred(const struct ca *ca);

#endif
