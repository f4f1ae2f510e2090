#include "storage/maintenance/key_reindex.h"

#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/index/change_reader.h"

enum { STEP_CHANGES = 1000, STEP_BYTES = 256 << 10, RETRY_MS = 60000 };

/* The free disk space required before an .index file is written. The estimate relies on an .index
 * file being smaller than its segment. */
enum { FREE_BYTES_MIN = DISK_SPACE_MARGIN_BYTES + (64 << 20) };

/* Returns the newest segment whose index lacks the key section, or NULL. Newer segments come first
 * because they are read most and trimmed last. */
static struct segment_handle *find_incomplete(const struct segment_set *segments)
{
    for (uint32_t slot = segments->count; slot-- > 0;) {
        struct segment_handle *handle = segments->handles[slot];
        if (handle->indexed && !handle->summary.keys.exists && !handle->damaged &&
            segment_set_is_complete(segments, handle))
            return handle;
    }
    return NULL;
}

static enum err read_keys(struct key_reindex *reindex, struct segment_set *segments,
                          const struct index_summary *summary)
{
    SCOPED(bytes) records = {0};
    struct change_reader reader = {
        .segments = segments, .records = &records, .read_ahead = STEP_CHANGES};
    uint64_t end = min_u64(reindex->next_id + STEP_CHANGES, summary->next_id);
    for (; reindex->next_id < end && reader.bytes < 2 * STEP_BYTES; reindex->next_id++) {
        struct change change;
        struct change_time time;
        uint8_t hash[HASH_SIZE];
        TRY(change_reader_read(&reader, reindex->next_id, &change, &time, hash));
        segment_keys_add(&reindex->keys, change.key,
                         (uint32_t)(reindex->next_id - summary->first_id));
    }
    return ERR_NONE;
}

static enum err retry_later(struct key_reindex *reindex, const struct segment_handle *handle,
                            uint64_t now_ms, enum err err)
{
    if (err != ERR_CORRUPT && err != ERR_NOSPACE && err != ERR_NOT_FOUND)
        return err;
    log_warn("keys_not_indexed", kv_text("path", handle->path), kv_err(err));
    key_reindex_close(reindex);
    reindex->not_before_ms = now_ms + RETRY_MS;
    return ERR_NONE;
}

static enum err write_index(struct index_job *job)
{
    struct key_reindex *reindex = job->owner;
    if (!disk_space_is_free(job->handle->path, FREE_BYTES_MIN))
        return ERR_NOSPACE;
    TRY(index_file_load(job->handle->path, &job->index));
    job->index.keys = reindex->keys;
    job->index.lacks_keys = false;
    reindex->keys = (struct segment_keys){0};
    reindex->key_count = job->index.keys.names.count;
    return index_job_write(job, &job->index, &job->handle->summary.file);
}

static enum err finish_index(struct index_job *job, enum err err)
{
    struct key_reindex *reindex = job->owner;
    if (err != ERR_NONE)
        return retry_later(reindex, job->handle, job->began_ms, err);
    TRY(index_job_commit(job));
    log_info("keys_indexed", kv_text("path", job->handle->path),
             kv_u64("keys", reindex->key_count));
    key_reindex_close(reindex);
    return ERR_NONE;
}

void key_reindex_close(struct key_reindex *reindex)
{
    segment_keys_close(&reindex->keys);
    *reindex = (struct key_reindex){0};
}

bool key_reindex_due(const struct key_reindex *reindex, const struct segment_set *segments,
                     uint64_t now_ms)
{
    return now_ms >= reindex->not_before_ms &&
           (reindex->first_index != 0 || find_incomplete(segments) != NULL);
}

enum err key_reindex_step(struct key_reindex *reindex, struct segment_set *segments,
                          uint64_t now_ms)
{
    static const struct index_task task = {write_index, finish_index};
    struct segment_handle *handle = find_incomplete(segments);
    if (handle == NULL || handle->first != reindex->first_index)
        key_reindex_close(reindex);
    if (handle == NULL)
        return ERR_NONE;
    if (reindex->first_index == 0)
        *reindex =
            (struct key_reindex){.first_index = handle->first, .next_id = handle->summary.first_id};
    if (reindex->next_id < handle->summary.next_id)
        return retry_later(reindex, handle, now_ms, read_keys(reindex, segments, &handle->summary));
    return index_job_start(&segments->job, &task, handle, reindex);
}
