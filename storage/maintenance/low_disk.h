/* low_disk.h - returns the space that state.db can spare while the disk is low (S8).
 *
 * A round releases the free pages and empties the WAL. If that is not enough, it discards past
 * values, the large ones first, but only if they make up much of the missing space. It does not
 * trim the log or delete keys: those are decisions of the cluster. */
#ifndef STORAGE_MAINTENANCE_LOW_DISK_H
#define STORAGE_MAINTENANCE_LOW_DISK_H

#include "storage/keys/past_discard.h"
#include "storage/flush/state_writer.h"

/* Zeroed at first. */
struct low_disk {
    enum { LOW_DISK_IDLE, LOW_DISK_SHRINK, LOW_DISK_MEASURE, LOW_DISK_DISCARD } phase;
    struct past_discard pass;
    uint64_t began_ms, due_ms; /* of this round, and of the next step */
};

/* Does one step, which the caller must not ask for before `due_ms`. Returns ERR_IO. */
MUST_USE enum err low_disk_step(struct low_disk *low, struct state_writer *writer, uint64_t now_ms);

#endif
