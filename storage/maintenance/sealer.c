#include "storage/maintenance/sealer.h"

#include "common/log.h"

/* Under full load only a few steps run between two flushes. They must seal a segment long before
 * the next one is full, because the index of each one stays in memory until then. */
enum { STEP_SLICES = 16 };

/* SQLite leaves WAL mode only while no other connection has the file open. */
static enum err leave_wal(struct sealer *sealer, struct segment_handle *handle, uint64_t now_ms)
{
    segment_set_close_reader(handle);
    enum err err = segment_seal(handle->writer);
    if (err == ERR_BUSY || err == ERR_LOCKED) {
        sealer->not_before_ms = now_ms + SEALER_RETRY_MS;
        return ERR_NONE;
    }
    TRY(err);
    segment_free(handle->writer);
    handle->writer = NULL;
    handle->sealed = true;
    return ERR_NONE;
}

static enum err write_index(struct index_job *job)
{
    return index_job_write(job, job->handle->index, &job->handle->summary.file);
}

static enum err finish_index(struct index_job *job, enum err err)
{
    static const struct index_task free_index = {0};
    struct sealer *sealer = job->owner;
    struct segment_handle *handle = job->handle;
    if (err == ERR_NOSPACE) {
        sealer->not_before_ms = job->began_ms + SEALER_FULL_MS;
        return ERR_NONE;
    }
    TRY(err);
    TRY(index_job_commit(job));
    segment_set_mark_indexed(handle, &job->index);
    sealer->handle = NULL;
    sealer->sealed++;
    log_info("segment_sealed", kv_text("path", handle->path), kv_u64("first", handle->first),
             kv_u64("last", handle->last),
             kv_u64("changes", handle->summary.next_id - handle->summary.first_id));
    return index_job_start(job, &free_index, handle, NULL);
}

void sealer_close(struct sealer *sealer)
{
    file_digest_close(&sealer->digest);
    *sealer = (struct sealer){0};
}

void sealer_forget(struct sealer *sealer, const char *path)
{
    if (sealer->handle == NULL || strcmp(sealer->handle->path, path) != 0)
        return;
    file_digest_close(&sealer->digest);
    sealer->handle = NULL;
}

bool sealer_due(const struct sealer *sealer, struct segment_set *segments, uint64_t durable_index,
                uint64_t now_ms)
{
    if (now_ms < sealer->not_before_ms)
        return false;
    if (sealer->handle != NULL)
        return true;
    const struct segment_handle *handle = segment_set_first_unindexed(segments);
    return handle != NULL && segment_set_is_complete(segments, handle) &&
           handle->last <= durable_index && (handle->sealed || handle->writer != NULL);
}

static enum err step(struct sealer *sealer, struct segment_set *segments, uint64_t now_ms)
{
    static const struct index_task task = {write_index, finish_index};
    if (sealer->handle == NULL)
        sealer->handle = segment_set_first_unindexed(segments);
    struct segment_handle *handle = sealer->handle;
    bool done = false;
    if (!handle->sealed)
        return leave_wal(sealer, handle, now_ms);
    if (!sealer->digest.open)
        return file_digest_begin(&sealer->digest, handle->path, DIGEST_SIZE);
    for (uint32_t i = 0; i < STEP_SLICES && !done; i++)
        TRY(file_digest_step(&sealer->digest, &handle->summary.file, &done));
    if (!done)
        return ERR_NONE;
    file_digest_close(&sealer->digest);
    segment_set_memory_index(segments, handle); /* a segment without changes has none yet */
    return index_job_start(&segments->job, &task, handle, sealer);
}

enum err sealer_step(struct sealer *sealer, struct segment_set *segments, uint64_t now_ms)
{
    enum err err = step(sealer, segments, now_ms);
    if (err != ERR_NOSPACE)
        return err;
    sealer->not_before_ms = now_ms + SEALER_FULL_MS;
    return ERR_NONE;
}
