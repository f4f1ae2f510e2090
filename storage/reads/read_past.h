/* read_past.h - reads keys as they were at an earlier point, and the history of a key.
 *
 * The value of a key at a point (a change id) is its current value if the key has not changed
 * since. Otherwise the value comes from the key's last change up to that point in any segment,
 * including segments that are trimmed but not yet deleted. If no segment has such a change, the
 * value comes from the copy kept in state.db (keys/past_values.h). */
#ifndef STORAGE_READS_READ_PAST_H
#define STORAGE_READS_READ_PAST_H

#include "storage/reads/read_service.h"

/* Replies to READ_PAST. Returns true if it found corrupt data. */
bool read_past(struct read_service *service, uint32_t neighbour,
               const struct message_read_past *request);

#endif
