/* watch_position.h - PURE: the progress of a watch.
 *
 * A node keeps no state for a watch. A watch is "synced" when the client's copy of the keys equals
 * the state at one change id. While the watch is not synced, each reply carries a watch_position,
 * encoded in the opaque field `resume`. The client can send that field to any node to continue.
 *
 * A watch may first scan the current keys, and then follows the log. At each position, the client's
 * copy of a key agrees with the state at `id`, unless the key has changed after `id` or the scan
 * has not reached the key yet. storage/reads/read_watch.c advances the position. */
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
    /* The change id after which the watch reads the log, once any scan has finished. */
    uint64_t id;
    uint64_t since; /* the id that WATCH_DIFFERENCE compares against */
    /* The client's copy may contain changes up to this id, so it cannot be synced at a lower id. */
    uint64_t seen;
    /* The change id that the watch must reach to be synced, or 0 if not chosen yet. A fixed target
     * lets the watch become synced even if newer changes keep arriving. The target is always the
     * last change of a put. */
    uint64_t target;
    struct span after; /* the scan continues after this key; the memory is borrowed */
};

void watch_position_encode(const struct watch_position *position, struct bytes *out);

/* Returns ERR_BAD_REQUEST if the bytes are not a position. */
MUST_USE enum err watch_position_decode(struct span bytes, struct watch_position *position);

/* Returns the change id that a node must have applied before it can continue the watch. The id
 * refers to the log identified by `position->history`; a restore gives the log a new history id. */
static inline uint64_t watch_position_needed_id(const struct watch_position *position)
{
    return max_u64(position->id, max_u64(position->seen, position->target));
}

#endif
