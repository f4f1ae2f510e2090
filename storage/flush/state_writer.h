/* state_writer.h - writes applied changes to state.db, and knows which of them are durable there.
 * flush_policy.h decides when.
 *
 * Flushed means that a reader finds them; durable means that a checkpoint was completed, synced and
 * read back. The log is durable long before, so state.db may be late: what it lacks after a crash
 * is applied again.
 *
 * A flush or a checkpoint is a job in three parts: begin, flush_job.h, state_writer_end().
 * The second part may run in another thread. Meanwhile changes can be added and read, but nothing
 * else may use `state`. */
#ifndef STORAGE_FLUSH_STATE_WRITER_H
#define STORAGE_FLUSH_STATE_WRITER_H

#include "storage/flush/flush_job.h"
#include "storage/flush/flush_policy.h"
#include "storage/state/log_values.h"
#include "storage/keys/tag_sweep.h"
#include "storage/keys/trimmed_tags.h"
#include "storage/index/segment_set.h"

enum {
    STATE_WRITER_RETRY_MS = 100, /* after a reader was in the way of a checkpoint */
    STATE_WRITER_FULL_MS = 2000, /* after the disk was full */
    STATE_WRITER_LONG_WAL_BYTES = 1 << 20
};

struct state_writer {
    bool lost; /* there is no state, and the log cannot rebuild it: nothing is applied or read */
    struct state state;
    struct state reader; /* for reads during a job */
    struct state_buffer buffer;
    struct state_buffer frozen; /* is being written, or waits for disk space */
    struct flush_job job;
    struct trimmed_tags trimmed;
    struct tag_sweep sweep;
    struct past_values past;
    uint64_t written, durable;          /* log indexes */
    uint64_t first_ref;                 /* log_values_first() of the durable state */
    bool has_copied;                    /* values wait for a checkpoint */
    bool has_shrunk;                    /* the next checkpoint truncates the file */
    uint64_t flushed_ms, checkpoint_ms; /* when each was done last */
    uint64_t added_ms;                  /* when the buffer last grew; the caller sets it */
    uint64_t not_before_ms;             /* of the next checkpoint */
    uint64_t sweep_not_before_ms;
    struct apply_mark written_at, durable_at;
    uint64_t flushes, checkpoints; /* counters */
};

/* Opens HOME/state.db. Where it is damaged it is replaced by an empty one, and the log is applied
 * again. ERR_IO: the disk refused; or the state is damaged and the log is cut, which the next start
 * takes into account. */
MUST_USE enum err state_writer_open(struct state_writer *writer, const char *home,
                                    const struct recovered *found);
/* Opens the segments and rebuilds their indexes, so that they agree with the state. Then makes the
 * state durable, unless its WAL is long: that takes seconds, and is left to the first job. ERR_IO:
 * the disk refused, or they disagree; then the next start rebuilds the state. */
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

/* Returns false if the disk is too full to write to state.db. */
bool state_writer_has_space(const struct state_writer *writer);

/* Returns what the writer knows for flush_policy_decide(). It does not measure the free space. */
struct flush_facts state_writer_facts(const struct state_writer *writer,
                                      struct segment_set *segments, uint64_t now_ms);

void state_writer_begin_flush(struct state_writer *writer, struct segment_set *segments,
                              uint64_t now_ms);
void state_writer_begin_checkpoint(struct state_writer *writer);
/* Raises `written` or `durable`. If the disk is full, or a reader is in the way of a checkpoint,
 * the job becomes due again later. After an error the node stops. ERR_IO: the disk refused, or the
 * state is damaged, which is noted for the next start. */
MUST_USE enum err state_writer_end(struct state_writer *writer, uint64_t now_ms);

static inline bool state_writer_is_busy(const struct state_writer *writer)
{
    return writer->job.kind != FLUSH_JOB_NONE;
}

/* The connection for reads. Together with `buffer` it has all changes that were added. */
static inline struct state *state_writer_readable(struct state_writer *writer)
{
    return state_writer_is_busy(writer) ? &writer->reader : &writer->state;
}

/* Writes all that waits, in this thread. Errors: as state_writer_end(). */
MUST_USE enum err state_writer_flush(struct state_writer *writer, struct segment_set *segments,
                                     uint64_t now_ms);

/* Does one step of trimmed_tags.h. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_record_trim(struct state_writer *writer,
                                           struct segment_set *segments);

/* Does one step of tag_sweep.h. On a full disk it is tried again later. Errors: as
 * state_writer_flush(). */
bool state_writer_sweep_due(const struct state_writer *writer, uint64_t now_ms);
MUST_USE enum err state_writer_sweep_tags(struct state_writer *writer, uint64_t now_ms);

/* Does one step of log_values_copy(). After the last one a checkpoint is due, which raises
 * `first_ref`. On a full disk it is tried again later. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_copy_values(struct state_writer *writer,
                                           struct segment_set *segments, uint64_t last,
                                           uint64_t now_ms, struct log_values_step *step);

/* Does one step of past_values_copy(). After the last one a checkpoint is due. If the values cannot
 * be kept, they are given up. Errors: as state_writer_flush(). */
MUST_USE enum err state_writer_keep_past(struct state_writer *writer, struct segment_set *segments);

/* Makes a checkpoint in this thread. Errors: as state_writer_end(). */
MUST_USE enum err state_writer_checkpoint(struct state_writer *writer, uint64_t now_ms);

#endif
