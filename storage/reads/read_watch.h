/* read_watch.h - takes one step of a watch (protocol/log/watch_position.h).
 *
 * A new watch, or one whose position was trimmed, records the id of the newest change and then
 * scans the keys page by page. Writes continue meanwhile, so the pages are not a consistent
 * snapshot. The watch therefore replays the log from the recorded id, at least up to the id at
 * which the last page was read. Only then is the client's copy reported as synced. */
#ifndef STORAGE_READS_READ_WATCH_H
#define STORAGE_READS_READ_WATCH_H

#include "storage/reads/read_service.h"

/* Replies to READ_WATCH. Returns true if it found corrupt data. */
bool read_watch(struct read_service *service, uint32_t neighbour,
                const struct message_read_watch *request);

#endif
