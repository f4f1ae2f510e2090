/* sealer.h - seals full segments: a segment leaves WAL mode, gets a digest and an .index file.
 *
 * One segment at a time, the oldest first, and only when all of its entries are durable in
 * state.db. Each step is short enough for a read to wait for it; an index job writes the file. */
#ifndef STORAGE_MAINTENANCE_SEALER_H
#define STORAGE_MAINTENANCE_SEALER_H

#include "storage/file/file_digest.h"
#include "storage/index/segment_set.h"

enum {
    SEALER_RETRY_MS = 100, /* after somebody held the file open */
    SEALER_FULL_MS = 2000, /* after the disk was full */
};

struct sealer {
    struct segment_handle *handle; /* being sealed; NULL: none */
    struct file_digest digest;
    uint64_t not_before_ms;
    uint64_t sealed; /* counter */
};

void sealer_close(struct sealer *sealer);

/* The file at `path` is about to be removed: ends the work on it. */
void sealer_forget(struct sealer *sealer, const char *path);

/* True: sealer_step has something to do now. `durable_index` is that of state.db. */
bool sealer_due(const struct sealer *sealer, struct segment_set *segments, uint64_t durable_index,
                uint64_t now_ms);

/* Does one step. What a full disk or a reader prevents is tried again later. ERR_CORRUPT, ERR_IO:
 * the node stops. */
MUST_USE enum err sealer_step(struct sealer *sealer, struct segment_set *segments, uint64_t now_ms);

#endif
