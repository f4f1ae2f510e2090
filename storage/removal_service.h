/* removal_service.h - tells the leader what is due to be removed: old log entries, old deletions,
 * and keys that have expired. It runs in the state thread. */
#ifndef STORAGE_REMOVAL_SERVICE_H
#define STORAGE_REMOVAL_SERVICE_H

#include "protocol/net/link.h"
#include "storage/apply/expiry.h"
#include "storage/maintenance/retention_tags.h"
#include "storage/flush/state_writer.h"

/* To initialize the struct, zero it and set the first three fields. */
struct removal_service {
    struct state_writer *writer;
    struct segment_set *segments;
    struct link *link;
    struct retention_tags tags;
    struct applied_times applied; /* the caller updates this with applied_times_add() */
};

/* Replies to MAY_CUT, the leader's request for the removals that are due. If planning one kind of
 * removal fails, the reply still contains the other kinds. Logs every error, and returns the first
 * error. */
MUST_USE enum err removal_service_reply(struct removal_service *service, uint32_t neighbour,
                                        const struct message_may_cut *request);

#endif
