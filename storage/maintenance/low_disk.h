/* low_disk.h - shrinks state.db while disk space is low (S8 in docs/internals/guarantees.md).
 *
 * The work is done in rounds. Each round releases the free pages and empties the WAL. If space is
 * still low, the round discards the overwritten values kept for reads of past states
 * (past_values.h), large ones first. Values are discarded only if they make up a substantial part
 * of the space needed. This module never trims the log or deletes keys, because only the cluster
 * can decide to do so. */
#ifndef STORAGE_MAINTENANCE_LOW_DISK_H
#define STORAGE_MAINTENANCE_LOW_DISK_H

#include "storage/keys/past_discard.h"
#include "storage/flush/state_writer.h"

/* A zeroed struct is ready for use. */
struct low_disk {
    enum { LOW_DISK_IDLE, LOW_DISK_SHRINK, LOW_DISK_MEASURE, LOW_DISK_DISCARD } phase;
    struct past_discard pass;
    uint64_t began_ms, due_ms; /* when the current round began, and when the next step is due */
};

/* Does one step. Must not be called before `due_ms`. Returns ERR_IO on a disk error. */
MUST_USE enum err low_disk_step(struct low_disk *low, struct state_writer *writer, uint64_t now_ms);

#endif
