/* state_writer.h - decides when applied changes are written to state.db, and when they are durable
 * there.
 *
 * Flushed means that a reader finds them; durable means that a checkpoint was completed, synced and
 * read back. The log is durable long before, so state.db may be late: what it lacks after a crash
 * is applied again. */
#ifndef STORAGE_STATE_STATE_WRITER_H
#define STORAGE_STATE_STATE_WRITER_H

#include "storage/state/log_values.h"
#include "storage/state/state_buffer.h"
#include "storage/state/trimmed_tags.h"
#include "storage/index/segment_set.h"

enum {
    STATE_WRITER_CHECKPOINT_MS = 30000,
    STATE_WRITER_RETRY_MS = 100, /* after a reader was in the way of a checkpoint */
    STATE_WRITER_FULL_MS = 2000  /* after the disk was full */
};

struct state_writer {
    bool lost; /* there is no state, and the log cannot rebuild it: nothing is applied or read */
    struct state state;
    struct state_buffer buffer;
    struct trimmed_tags trimmed;
    uint64_t written, durable;          /* log indexes */
    uint64_t first_ref;                 /* log_values_first() of the durable state */
    uint64_t flushed_ms, checkpoint_ms; /* when each was done last */
    uint64_t not_before_ms;             /* of the next checkpoint */
    struct apply_mark written_at, durable_at;
    uint64_t flushes, checkpoints; /* counters */
};

/* Opens HOME/state.db. Where it is damaged it is replaced by an empty one, and the log is applied
 * again. ERR_IO: the disk refused; or the state is damaged and the log is cut, which the next start
 * takes into account. */
MUST_USE enum err state_writer_open(struct state_writer *writer, const char *home,
                                    const struct recovered *found);
/* Opens the segments and rebuilds their indexes, so that they agree with the state. ERR_IO: the
 * disk refused, or they disagree; then the next start rebuilds the state. */
MUST_USE enum err state_writer_open_segments(struct state_writer *writer,
                                             struct segment_set *segments,
                                             const struct recovered *found);
/* Before a normal end: writes what waits, and makes it durable if no reader is in the way. On a
 * full disk it does nothing; the next start applies the rest again. */
MUST_USE enum err state_writer_finish(struct state_writer *writer, struct segment_set *segments,
                                      uint64_t now_ms);
void state_writer_close(struct state_writer *writer);

/* Adds applied changes to the buffer and to the index of their segment. ERR_CORRUPT: they do not
 * follow the last ones, or the effects are damaged. */
MUST_USE enum err state_writer_add_effects(struct state_writer *writer,
                                           struct segment_set *segments, struct span effects);

/* True: the buffer is to be written now. Never on a full disk; the buffer stays small then, because
 * the journal accepts no entries either. */
bool state_writer_flush_due(const struct state_writer *writer, uint64_t now_ms);
/* True: it is to be written before anything is added, even though a read waits. SQLite keeps all
 * pages of a transaction in memory, up to four for a key. */
bool state_writer_is_overfull(const struct state_writer *writer);
/* Writes the buffer; on a full disk it waits there. After an error the node stops. ERR_IO: the disk
 * refused, or the state is damaged, which is noted for the next start. */
MUST_USE enum err state_writer_flush(struct state_writer *writer, struct segment_set *segments,
                                     uint64_t now_ms);

/* Does one step of trimmed_tags.h. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_record_trim(struct state_writer *writer,
                                           struct segment_set *segments);

/* Does one step of log_values_copy(), and after the last one a checkpoint, which raises
 * `first_ref`. On a full disk it is tried again later. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_copy_values(struct state_writer *writer,
                                           struct segment_set *segments, uint64_t last,
                                           uint64_t now_ms, struct log_values_step *step);

/* True: a full segment waits for its entries to be durable here, or the last checkpoint was long
 * ago. */
bool state_writer_checkpoint_due(const struct state_writer *writer, struct segment_set *segments,
                                 uint64_t now_ms);
/* Makes a checkpoint and raises `durable`. If a reader is in the way or the disk is full, it is
 * tried again later. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_checkpoint(struct state_writer *writer, uint64_t now_ms);

#endif
