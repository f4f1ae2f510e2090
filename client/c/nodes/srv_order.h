/* srv_order.h - the order in which a client tries the targets of SRV records (RFC 2782). Pure. */
#ifndef CLIENT_C_NODES_SRV_ORDER_H
#define CLIENT_C_NODES_SRV_ORDER_H

#include "protocol/net/srv_lookup.h"

/* Fills `order` with the indexes of the targets, lowest priority first. Within a priority, the
 * chance of a target to come next is proportional to its weight; a weight of 0 has a very small
 * chance. `random` has a random number for each target. */
void srv_order(const struct srv_answer *answer, const uint32_t random[SRV_TARGETS_MAX],
               uint32_t order[SRV_TARGETS_MAX]);

#endif
