/* value_repair.h - replaces corrupt values that are still in the log (log_values.h) with the copies
 * that other servers made when they trimmed theirs.
 *
 * No server has the log entry any more, so the segment cannot be repaired. It can be deleted once
 * it has no value that is needed. The requests travel with those of segment_repair.h. */
#ifndef STORAGE_MAINTENANCE_VALUE_REPAIR_H
#define STORAGE_MAINTENANCE_VALUE_REPAIR_H

#include "storage/flush/state_writer.h"

struct value_repair {
    uint64_t next;    /* the log index from which corrupt segments are searched */
    struct bytes key; /* whose value, in the entry before `next`, is needed; can be empty */
    struct bytes row; /* of another server, not stored yet */
    uint64_t not_before_ms;
};

void value_repair_close(struct value_repair *repair);

/* Keeps the row that another server has sent for the next step. */
void value_repair_add(struct value_repair *repair, struct span row);

bool value_repair_due(const struct value_repair *repair, const struct segment_set *segments,
                      uint64_t now_ms);

/* Stores that row, or searches for the next corrupt value. After ERR_IO, the node stops. */
MUST_USE enum err value_repair_step(struct value_repair *repair, struct segment_set *segments,
                                    struct state_writer *writer, uint64_t now_ms);

#endif
