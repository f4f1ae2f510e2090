/* read_consumers.h - lists named consumers for the api process, and reports whether each consumer
 * has reached a given change. */
#ifndef STORAGE_READS_READ_CONSUMERS_H
#define STORAGE_READS_READ_CONSUMERS_H

#include "storage/reads/prefix_bounds.h"

/* Replies to READ_CONSUMER_PAGE. Returns true if the read found corrupt data. */
bool read_consumers(struct prefix_bounds *bounds, uint32_t neighbour,
                    const struct message_read_consumer_page *request);

#endif
