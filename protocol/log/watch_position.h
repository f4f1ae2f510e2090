/* watch_position.h - PURE: the progress of a watch.
 *
 * A node keeps no state for a watch. A watch is "synced" when the client's copy of the keys equals
 * the state at one change id. Until the next such point, the client receives its position in the
 * opaque field `resume`, and can send it to any node to continue. At each position, the client's
 * copy agrees with the state at `id` for every key that has not changed since, except for keys that
 * a scan has yet to reach. storage/reads/read_watch.c advances the position. */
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
    /* The id at which the watch will be synced even if newer changes keep arriving, or 0 if it is
     * not chosen yet. It is always the last change of a put. */
    uint64_t target;
    struct span after; /* borrowed: the last key that the scan has passed */
};

void watch_position_encode(const struct watch_position *position, struct bytes *out);

/* Returns ERR_BAD_REQUEST if the bytes are not a position. */
MUST_USE enum err watch_position_decode(struct span bytes, struct watch_position *position);

/* Returns the change id that a node must have applied, in the position's history, before it can
 * continue the watch. */
static inline uint64_t watch_position_needed_id(const struct watch_position *position)
{
    return max_u64(position->id, max_u64(position->seen, position->target));
}

#endif
