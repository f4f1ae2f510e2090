/* value_repair.h - replaces corrupt values that are still in the log (log_values.h) with the copies
 * that other servers made when they trimmed their logs.
 *
 * This is needed when no other server has the log entry any more, so that the segment itself cannot
 * be repaired. The corrupt segment can be deleted once no key's value depends on it. Requests for
 * values are sent together with the requests of segment_repair.h. */
#ifndef STORAGE_MAINTENANCE_VALUE_REPAIR_H
#define STORAGE_MAINTENANCE_VALUE_REPAIR_H

#include "storage/flush/state_writer.h"

struct value_repair {
    uint64_t next; /* the log index at which the search for corrupt values continues */
    /* The key whose value is corrupt in the entry at `next` - 1; empty if there is none. */
    struct bytes key;
    struct bytes row; /* the row received from another server, not stored yet */
    uint64_t not_before_ms;
};

void value_repair_close(struct value_repair *repair);

/* Saves a row received from another server, so that the next step can store it. */
void value_repair_add(struct value_repair *repair, struct span row);

bool value_repair_due(const struct value_repair *repair, const struct segment_set *segments,
                      uint64_t now_ms);

/* Stores the row passed to value_repair_add(), or searches for the next corrupt value. After
 * ERR_IO, the node stops. */
MUST_USE enum err value_repair_step(struct value_repair *repair, struct segment_set *segments,
                                    struct state_writer *writer, uint64_t now_ms);

#endif
