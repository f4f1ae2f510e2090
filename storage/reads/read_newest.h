/* read_newest.h - replies to the api with the id of the newest change of a key or prefix. */
#ifndef STORAGE_READS_READ_NEWEST_H
#define STORAGE_READS_READ_NEWEST_H

#include "storage/reads/prefix_bounds.h"

/* Replies to a READ_PAST request that has `is_search` set. Returns true if the read found corrupt
 * data. */
bool read_newest(struct prefix_bounds *bounds, uint32_t neighbour,
                 const struct message_read_past *request);

#endif
