/* snapshot_service.h - sends the snapshot of this node in slices, and receives one for it.
 *
 * It serves consensus and api alike. Who gets a snapshot, and when, is decided there. */
#ifndef STORAGE_SNAPSHOT_SERVICE_H
#define STORAGE_SNAPSHOT_SERVICE_H

#include "protocol/net/link.h"
#include "storage/context.h"
#include "storage/snapshot/snapshot.h"
#include "storage/snapshot/snapshot_receive.h"

struct snapshot_service {
    const struct storage_context *context; /* lent, like the next three */
    struct link *link;
    struct state_writer *writer;
    struct segment_set *segments;
    struct snapshot snapshot;
    struct snapshot_receive incoming;
    uint64_t installing;  /* generation that the journal thread was asked to install; 0: none */
    uint64_t reindexed;   /* segments->reindexed at the last comparison */
    uint64_t checked;     /* segments->changed when the snapshot was last compared with it */
    uint64_t received_ms; /* when the last slice arrived */
    uint64_t release_due_ms;
    struct bytes slice;
    uint64_t last_offset;       /* of the last slice that was sent */
    struct file_digest suspect; /* of a file that a receiver has requested again */
    struct digest expected;     /* of that file */
    bool has_met_damage;        /* the caller starts a scrub, and clears this */
};

/* The caller has set the lent members; the others are zero. */
MUST_USE enum err snapshot_service_open(struct snapshot_service *service);
void snapshot_service_close(struct snapshot_service *service);

/* Does one short step of making a snapshot. *worked: there was something to do. ERR_IO. */
MUST_USE enum err snapshot_service_work(struct snapshot_service *service, uint64_t now_ms,
                                        bool *worked);

/* Reply to SNAPSHOT_READ and SNAPSHOT_WRITE. ERR_IO: the disk refused, and the process ends. */
MUST_USE enum err snapshot_service_read(struct snapshot_service *service, uint32_t neighbour,
                                        const struct message_snapshot_read *request,
                                        uint64_t now_ms);
MUST_USE enum err snapshot_service_write(struct snapshot_service *service, uint32_t neighbour,
                                         const struct message_snapshot_write *request);

/* The journal thread has refused to install the received snapshot. ERR_IO. */
MUST_USE enum err snapshot_service_on_refused(struct snapshot_service *service, enum err reason);

#endif
