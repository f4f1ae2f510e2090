/* node_reach.c - helpers for programs that send a request to each node, one after another. They are
 * declared in client/private.h. */
#include "client/private.h"

#include "client/c/handle/client.h"

enum node_reach node_reach_of(const struct ca *ca, uint32_t slot)
{
    if (slot >= ca->endpoints.count)
        return NODE_ABSENT;
    if (ca->endpoints.at[slot].state == ENDPOINT_READY)
        return NODE_READY;
    bool has_failed = ca->endpoints.at[slot].state == ENDPOINT_FOREIGN ||
                      ca->nodes[slot].conn.failure != NULL || ca->nodes[slot].denials > 0 ||
                      ca->nodes[slot].is_too_old;
    return has_failed ? NODE_FAILED : NODE_CONNECTING;
}

uint32_t node_reach_swap_timeout(struct ca *ca, uint32_t timeout_ms)
{
    uint32_t previous_ms = ca->options.timeout_ms;
    ca->options.timeout_ms = timeout_ms;
    return previous_ms;
}

struct node_visit node_visit_begin(struct ca *ca, uint32_t slot, uint32_t timeout_ms)
{
    bool is_reserved = (ca->endpoints.at[slot].sources & ENDPOINT_FROM_PROGRAM) != 0;
    return (struct node_visit){slot, node_reach_swap_timeout(ca, timeout_ms), is_reserved};
}

void node_visit_end(struct ca *ca, const struct node_visit *visit)
{
    node_reach_swap_timeout(ca, visit->timeout_ms);
    if (!visit->was_reserved)
        ca->endpoints.at[visit->slot].sources &= ~(uint32_t)ENDPOINT_FROM_PROGRAM;
}
