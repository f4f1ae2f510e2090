/* read_watch.h - takes one step of a watch (protocol/log/watch_position.h).
 *
 * A watch that starts, or whose position was trimmed, notes the head of the log and scans the keys.
 * Each page of the scan shows a later state, so the log is then read from that head, at least up to
 * the state of the last page. The client's copy is synced only once it reaches that state or a
 * later head. */
#ifndef STORAGE_READS_READ_WATCH_H
#define STORAGE_READS_READ_WATCH_H

#include "storage/reads/read_service.h"

/* Replies to READ_WATCH. Returns true if it found corrupt data. */
bool read_watch(struct read_service *service, uint32_t neighbour,
                const struct message_read_watch *request);

#endif
