/* snapshot.h - makes a snapshot of this node beside its other work, and lends it to those who ask.
 *
 * There is at most one, in DATA/snapshot: a copy of state.db at some applied index, hard links to
 * the sealed segments with their indexes (they stay readable when the log is cut), and copies of
 * the rows of unsealed segments up to that index. It is kept as long as it is used, also over a
 * restart. Who gets it is not known here: a server that catches up, or a client that makes a
 * backup. */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_H
#define STORAGE_SNAPSHOT_SNAPSHOT_H

#include "storage/file/file_digest.h"
#include "storage/file/store_copy.h"
#include "storage/snapshot/snapshot_dir.h"
#include "storage/state/state_check.h"
#include "storage/flush/state_writer.h"

enum {
    SNAPSHOT_KEPT_MS = 600000,    /* after the last use */
    SNAPSHOT_IN_USE_MS = 30000,   /* after a slice was read: somebody reads the next ones */
    SNAPSHOT_READ_MS = 2000,      /* after the last slice was read: other readers ask sooner */
    SNAPSHOT_RETRY_MS = 5000,     /* after a snapshot could not be made */
    SNAPSHOT_NO_STATE_MS = 200,   /* the same, because state.db is still empty */
    SNAPSHOT_LAG_MAX = 2 * 131072 /* entries behind the state: too old for a new reader */
};

enum snapshot_phase {
    SNAPSHOT_NONE,
    SNAPSHOT_STATE,  /* copies state.db, then links the sealed segments */
    SNAPSHOT_ROWS,   /* copies the rows of unsealed segments */
    SNAPSHOT_CHECK,  /* checks the copy of state.db */
    SNAPSHOT_DIGEST, /* computes the digests of the new files */
    SNAPSHOT_READY,
};

struct snapshot {
    char *directory;
    const char *data_dir; /* lent */
    uint64_t spare_bytes; /* must stay free on the disk */
    uint64_t state_bytes; /* the size of state.db when the last snapshot began */
    bool is_disk_low;     /* at the last snapshot_check_disk */
    enum snapshot_phase phase;
    uint64_t begun_ms, used_ms, not_before_ms;
    uint64_t read_end, advanced_ms; /* how far the first reader has come, and when */
    enum err failed;                /* why the last one could not be made */
    struct store_copy copy;
    struct manifest manifest;
    uint64_t next_row;      /* log index of the next row to copy */
    struct segment *writer; /* of the copied rows; NULL: none */
    uint64_t writer_end;    /* log index of its last row */
    struct state copied;    /* open while it is checked */
    struct state_check check;
    uint32_t next_digest; /* number of the file whose digest is computed */
    struct file_digest digest;
    struct snapshot_dir ready;
    uint64_t made, bytes; /* counters */
};

/* Takes over the snapshot that an earlier process left, if it is complete. */
MUST_USE enum err snapshot_open(struct snapshot *snapshot, const char *data_dir,
                                uint64_t spare_bytes);
void snapshot_close(struct snapshot *snapshot);

/* Call this regularly. Once the disk has been nearly low, the readers of the present snapshot do
 * not keep the log (snapshot_end_index), so that a trim frees space before writes are rejected. */
void snapshot_check_disk(struct snapshot *snapshot);

/* True: snapshot_step has something to do now. */
bool snapshot_due(const struct snapshot *snapshot, uint64_t now_ms);

/* Does one short step of making the snapshot, or removes it when nobody uses it any more. If it
 * cannot be made, the next snapshot_get returns the reason. ERR_IO: its files could not be removed,
 * or state.db is damaged, which is marked for the next start. */
MUST_USE enum err snapshot_step(struct snapshot *snapshot, struct state_writer *state_writer,
                                struct segment_set *segments, uint64_t now_ms);

/* Log indexes that decide whether a snapshot is of use to a new reader. */
struct snapshot_limits {
    uint64_t applied;     /* last entry applied */
    uint64_t first_index; /* first entry of the log */
    uint64_t written;     /* last entry in state.db */
    uint64_t min_index;   /* last entry of the snapshot, at least; chosen by the reader */
    uint64_t keep_index;  /* earlier entries may be trimmed at any time */
};

/* Lends the snapshot `id`; with an empty id the present one, which is made if there is none or it
 * is too old.
 * ERR_NOT_READY: it is being made; ask again.  ERR_NOT_FOUND: the snapshot `id` does not exist any
 * more.  Others: it could not be made. */
MUST_USE enum err snapshot_get(struct snapshot *snapshot, struct span id,
                               const struct snapshot_limits *limits, uint64_t now_ms,
                               struct snapshot_dir **ready);

/* Removes the snapshot, also an unfinished one. ERR_IO. */
MUST_USE enum err snapshot_drop(struct snapshot *snapshot);

/* A slice that ends at offset `end` was read. After the last one, a newer snapshot may replace this
 * one soon. */
void snapshot_was_read(struct snapshot *snapshot, uint64_t end, uint64_t now_ms);

/* Returns the log index from which a server would continue after a snapshot of this node: the end
 * of the one that is being made or read for the first time, and otherwise `written`, the last entry
 * in state.db. The leader keeps the log from there on (I17). */
uint64_t snapshot_end_index(const struct snapshot *snapshot, uint64_t written, uint64_t now_ms);

#endif
