#include "storage/flush_scheduler.h"

#include "common/clock.h"
#include "common/memory_limit.h"

enum { PACE_MS = 20 };

/* Returns the memory that the changes in the buffer take in all threads. */
static size_t backlog_bytes(const struct state_writer *writer)
{
    enum { ROW_BYTES = 384, CHANGE_BYTES = 64 };
    const struct state_buffer *buffer = &writer->buffer;
    return buffer->bytes + 2 * buffer->outcomes.size + (size_t)buffer->rows * ROW_BYTES +
           (buffer->at.last_id - writer->frozen.at.last_id) * CHANGE_BYTES;
}

/* Sets the size limit of the state thread's queue. While a job is running, a timer repeats this
 * call to raise the limit gradually. */
static void pace_writes(void *owner)
{
    struct flush_scheduler *scheduler = owner;
    size_t limit = max_u64(FLUSH_PACE_ALL_BYTES, scheduler->pace.backlog_bytes);
    if (state_writer_is_busy(scheduler->writer)) {
        if (scheduler->writer->job.is_cold)
            flush_pace_set_cold(&scheduler->pace);
        limit = flush_pace_limit(&scheduler->pace, clock_now_ms());
        loop_move_timer(scheduler->loop, scheduler->pace_timer, PACE_MS);
    }
    queue_set_limit(&scheduler->context->queues->state, limit);
}

static uint32_t waiting_files(const struct flush_scheduler *scheduler)
{
    return segment_set_count_unindexed(scheduler->segments) +
           segment_purge_backlog(scheduler->segments, scheduler->writer);
}

/* Returns true if background work must wait for the index job. The indexes of unsealed segments are
 * in memory, so new segments must not be filled faster than old ones are sealed. */
static bool waits_for_index(const struct flush_scheduler *scheduler)
{
    return index_job_is_running(&scheduler->segments->job) &&
           segment_set_count_unindexed(scheduler->segments) >= MAINTENANCE_UNSEALED_LIMIT;
}

static enum flush_action next_action(const struct flush_scheduler *scheduler, uint64_t now_ms)
{
    struct flush_facts facts = state_writer_facts(scheduler->writer, scheduler->segments, now_ms);
    facts.purge_waits = segment_purge_needs_checkpoint(scheduler->segments, scheduler->writer);
    facts.steps_due = scheduler->steps_due;
    facts.is_snapshot_due = snapshot_due(&scheduler->snapshots->snapshot, now_ms);
    facts.pause_end_ms = scheduler->pace.pause_end_ms;
    /* Measure the free space only if it can affect the decision, because measuring costs a system
     * call. */
    if (flush_policy_decide(&facts) != FLUSH_ACTION_STEP)
        facts.is_disk_full = !state_writer_has_space(scheduler->writer);
    return flush_policy_decide(&facts);
}

static void start_job(struct flush_scheduler *scheduler)
{
    pace_writes(scheduler);
    flush_job_start(&scheduler->writer->job, &scheduler->context->queues->state);
}

static void start_checkpoint(struct flush_scheduler *scheduler)
{
    state_writer_begin_checkpoint(scheduler->writer);
    start_job(scheduler);
}

static void start_flush(struct flush_scheduler *scheduler)
{
    struct state_writer *writer = scheduler->writer;
    scheduler->steps_due = maintenance_steps_for_buffer(
        segment_set_count_unindexed(scheduler->segments),
        segment_purge_backlog(scheduler->segments, writer),
        scheduler->maintenance->removed_id < writer->written_at.forgotten_id, &writer->buffer);
    if (!writer->frozen.dirty) /* a flush that is repeated takes nothing from the buffer */
        flush_pace_shrink_backlog(&scheduler->pace, backlog_bytes(writer));
    state_writer_begin_flush(writer, scheduler->segments, clock_now_ms());
    flush_pace_begin(&scheduler->pace, clock_now_ms(),
                     scheduler->segments->applied < scheduler->context->found->last_index);
    pace_writes(scheduler);
    flush_scheduler_hold_unwritten(scheduler);
    flush_job_start(&writer->job, &scheduler->context->queues->state);
}

static enum err do_step(struct flush_scheduler *scheduler, uint64_t now_ms, bool *worked)
{
    if (scheduler->snapshots->has_met_damage)
        maintenance_scrub_now(scheduler->maintenance, "snapshot_spoilt", 0);
    scheduler->snapshots->has_met_damage = false;
    TRY(erasure_service_begin_job(scheduler->erasure, now_ms));
    *worked = state_writer_is_busy(scheduler->writer);
    if (scheduler->writer->job.kind == FLUSH_JOB_REWRITE) {
        flush_pace_begin_backlog(&scheduler->pace, clock_now_ms(),
                                 min_u64(FLUSH_PACE_BACKLOG_BYTES, memory_limit_bytes("") / 4),
                                 backlog_bytes(scheduler->writer));
        scheduler->steps_due = 2; /* this step, and the one that completes the erasure */
    }
    if (*worked) {
        start_job(scheduler);
        return ERR_NONE;
    }
    TRY(maintenance_work(scheduler->maintenance, scheduler->segments, scheduler->writer, now_ms,
                         worked));
    return *worked ? ERR_NONE : snapshot_service_work(scheduler->snapshots, now_ms, worked);
}

void flush_scheduler_open(struct flush_scheduler *scheduler)
{
    scheduler->pace_timer = loop_add_timer(scheduler->loop, PACE_MS, 0, pace_writes, scheduler);
}

bool flush_scheduler_is_behind(const struct flush_scheduler *scheduler)
{
    size_t waiting_bytes = queue_bytes(&scheduler->context->queues->state);
    return state_buffer_is_full(&scheduler->writer->buffer) ||
           maintenance_is_urgent(waiting_files(scheduler), waiting_bytes);
}

enum err flush_scheduler_work(struct flush_scheduler *scheduler, bool *worked)
{
    uint64_t now_ms = scheduler->loop->now_ms;
    *worked = false;
    if (scheduler->writer->lost)
        return snapshot_service_work(scheduler->snapshots, now_ms, worked);
    if (state_writer_is_busy(scheduler->writer) || waits_for_index(scheduler))
        return ERR_NONE;
    enum flush_action action = next_action(scheduler, now_ms);
    if (action == FLUSH_ACTION_STEP || action == FLUSH_ACTION_STEP_OR_FLUSH)
        TRY(do_step(scheduler, now_ms, worked));
    if (*worked)
        scheduler->steps_due -= scheduler->steps_due > 0;
    else if (action == FLUSH_ACTION_CHECKPOINT)
        start_checkpoint(scheduler);
    else if (action != FLUSH_ACTION_STEP)
        start_flush(scheduler);
    return ERR_NONE;
}

enum err flush_scheduler_end_job(struct flush_scheduler *scheduler)
{
    struct state_writer *writer = scheduler->writer;
    struct thread_queues *queues = scheduler->context->queues;
    uint64_t checkpoints = writer->checkpoints;
    worker_join(&writer->job.worker);
    if (writer->job.kind == FLUSH_JOB_REWRITE || writer->job.kind == FLUSH_JOB_EMPTY_WAL)
        return erasure_service_end_job(scheduler->erasure, clock_now_ms());
    if (writer->job.kind == FLUSH_JOB_FLUSH)
        flush_pace_end(&scheduler->pace, clock_now_ms());
    TRY(state_writer_end(writer, clock_now_ms()));
    work_item_push(&queues->apply, WORK_WRITTEN, writer->written, writer->durable);
    if (writer->checkpoints != checkpoints)
        work_item_push(&queues->journal, WORK_DURABLE, writer->durable, 0);
    return ERR_NONE;
}

/* Data that waits for the next flush counts as still in the queue, so the apply thread waits when
 * the disk cannot keep up. The data is not counted if both the buffer and the disk are full: the
 * apply thread must continue, because the next entry may be the one that frees space. */
void flush_scheduler_hold_unwritten(const struct flush_scheduler *scheduler)
{
    const struct state_buffer *buffer = &scheduler->writer->buffer;
    size_t new_keys = buffer->collection.keys.count - buffer->replayed_keys;
    size_t bytes = buffer->bytes + new_keys * WORK_KEY_BYTES +
                   (size_t)buffer->replayed_keys * WORK_REPLAYED_KEY_BYTES;
    if (scheduler->pace.backlog_bytes > 0)
        bytes = backlog_bytes(scheduler->writer);
    bool has_no_room = state_buffer_is_full(buffer) && !state_writer_has_space(scheduler->writer);
    queue_set_held(&scheduler->context->queues->state, has_no_room ? 0 : bytes);
}
