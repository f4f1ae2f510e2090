/* transfers.h - PURE: the large replies that are travelling, and the reads that wait for them.
 *
 * If hundreds of connections share a narrow link, TCP loses most of its packets. Connections then
 * stall for so long that their clients start again, and the link carries the same bytes repeatedly.
 *
 * A transfer is a connection with a large reply that its peer has not acknowledged. The caller
 * assigns it to a crowd of transfers that probably share a link. A crowd has no limit until it
 * loses packets. From then on, and until its queue is empty, only a few transfers run at a time.
 * Their number doubles as long as that raises the throughput, as it does if each has a link of its
 * own. It is halved if many packets are lost without such a gain. */
#ifndef API_CORE_TRANSFERS_H
#define API_CORE_TRANSFERS_H

#include "api/core/ticket_queue.h"
#include "common/hash_table.h"

enum {
    TRANSFERS_NEW_MS = 300,
    TRANSFERS_IDLE_MS = 2000,     /* a transfer that does not use the link then loses its turn */
    TRANSFERS_RESERVED_MS = 5000, /* for which a resumed read has a transfer without a reply */
    TRANSFERS_LIMIT_FIRST = 8,
    TRANSFERS_ROUND_MS = 2000, /* for which the throughput of a crowd is measured */
};

/* The connection of a transfer. */
struct transfer_id {
    uint64_t conn, keyed;
};

struct transfer_sample {
    uint64_t bytes;  /* that the peer has not acknowledged; 0 ends the transfer */
    bool uses_link;  /* false if the transfer only waits for its client to read */
    bool has_counts; /* the next two are set, and a loss is the fault of the link */
    /* Packets since the connection began. Those that were sent again are among those sent. */
    uint32_t sent, resent;
};

/* Zeroed is empty. */
struct transfers {
    struct hash_table by_id, crowds;
    uint64_t delivered; /* packets, by the crowds in which reads were waiting */
};

typedef struct transfer_sample transfer_sampler(void *owner, struct transfer_id id);
/* Returns false if the read with this ticket no longer waits. Otherwise it sets its connection. */
typedef bool transfer_resumer(void *owner, uint64_t ticket, struct transfer_id *id);

void transfers_close(struct transfers *transfers);

bool transfers_has(const struct transfers *transfers, struct transfer_id id);

/* Returns true, and adds the ticket to the queue of the crowd, if its transfer must wait. */
bool transfers_defer(struct transfers *transfers, uint64_t crowd, uint64_t ticket);

/* Starts a transfer. If the connection has one, that is renewed and keeps its crowd. */
void transfers_start(struct transfers *transfers, struct transfer_id id, uint64_t crowd,
                     const struct transfer_sample *sample, uint64_t now_ms);

/* Makes the transfer that was started last count for transfers_new_bytes, with up to this size. */
void transfers_count_newest(struct transfers *transfers, uint64_t bytes);

/* Returns the sum of `bytes_of` for those of them that began in the last TRANSFERS_NEW_MS. */
uint64_t transfers_new_bytes(const struct transfers *transfers, uint64_t now_ms,
                             uint64_t (*bytes_of)(void *owner, struct transfer_id id), void *owner);

/* Call this several times per second. It samples all transfers, ends those that are complete, and
 * resumes the reads whose turn has come. */
void transfers_tick(struct transfers *transfers, uint64_t now_ms, transfer_sampler *sample,
                    transfer_resumer *resume, void *owner);

#endif
