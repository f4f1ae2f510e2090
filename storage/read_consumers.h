/* read_consumers.h - replies to the api with named consumers, and whether each has a change. */
#ifndef STORAGE_READ_CONSUMERS_H
#define STORAGE_READ_CONSUMERS_H

#include "storage/read_service.h"

/* Replies to one request. Returns true if it met corrupt data. */
bool read_consumers(struct read_service *service, uint32_t neighbour,
                    const struct message_read_consumer_page *request);

#endif
