/* put_order.h - puts that need not take effect in the order in which they began. */
#ifndef CLIENT_PUT_ORDER_H
#define CLIENT_PUT_ORDER_H

#include "client/changeagent.h"

/* Takes a put out of the pipeline, so that it neither waits for other puts nor delays them while it
 * waits for a retry. Unlike the option `spread`, this keeps the puts at one node. Call it with the
 * number of a put that has just begun, before the next ca_poll. */
void put_order_waive(struct ca *ca, uint64_t number);

#endif
