/* watch_position.h - PURE: the progress of a watch.
 *
 * A node keeps no state for a watch. Between two synced events the client gets the position as the
 * opaque `resume`, and sends it to any node. At each position, the client's copy agrees with the
 * state at `id` for every key that has not changed since, except for keys that a scan has yet to
 * reach. storage/reads/read_watch.c advances the position. */
#ifndef PROTOCOL_LOG_WATCH_POSITION_H
#define PROTOCOL_LOG_WATCH_POSITION_H

#include "common/err.h"
#include "protocol/message_limits.h"

enum watch_phase {
    WATCH_START,      /* the client has no state */
    WATCH_SCAN,       /* the client receives all keys */
    WATCH_DIFFERENCE, /* the client receives the keys changed after `since`, and deletions */
    WATCH_LOG,        /* the client receives the changes after `id` */
};

struct watch_position {
    enum watch_phase phase;
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history;
    uint64_t id;    /* the log is read from here, after a scan if there is one */
    uint64_t since; /* the id that WATCH_DIFFERENCE compares against */
    /* The client's copy may contain changes up to this id, so it cannot be synced at a lower id. */
    uint64_t seen;
    /* The id, at the end of a put, at which the watch of a busy prefix will be synced; 0 if not
     * chosen yet. */
    uint64_t target;
    struct span after; /* borrowed: the last key that the scan has passed */
};

void watch_position_encode(const struct watch_position *position, struct bytes *out);

/* Returns ERR_BAD_REQUEST if the bytes are not a position. */
MUST_USE enum err watch_position_decode(struct span bytes, struct watch_position *position);

/* Returns the id that a node of the same history must have applied to continue. */
static inline uint64_t watch_position_needed_id(const struct watch_position *position)
{
    return max_u64(position->id, max_u64(position->seen, position->target));
}

#endif
