/* node_probe.c - the calls of client/private.h with which a program asks every node in turn. */
#include "client/private.h"

#include "client/c/handle/client.h"

enum node_reach node_probe_reach(const struct ca *ca, uint32_t slot)
{
    if (slot >= ca->endpoints.count)
        return NODE_ABSENT;
    if (ca->endpoints.at[slot].state == ENDPOINT_READY)
        return NODE_READY;
    bool has_failed = ca->endpoints.at[slot].state == ENDPOINT_FOREIGN ||
                      ca->nodes[slot].conn.failure != NULL || ca->nodes[slot].denials > 0;
    return has_failed ? NODE_FAILED : NODE_CONNECTING;
}

uint32_t node_probe_swap_timeout(struct ca *ca, uint32_t timeout_ms)
{
    uint32_t previous_ms = ca->options.timeout_ms;
    ca->options.timeout_ms = timeout_ms;
    return previous_ms;
}

bool node_probe_has_keys(const struct ca *ca)
{
    return ca->keys.server != NULL;
}
