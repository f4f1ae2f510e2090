#include "storage/erasure_service.h"

#include "common/log.h"
#include "common/text.h"
#include "storage/file/disk_io.h"
#include "storage/file/disk_space.h"
#include "storage/file/generation.h"
#include "storage/file/small_file.h"
#include "storage/state/state_damage.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static const char *record_path(const struct erasure_service *service, char path[PATH_MAX])
{
    return path_join(path, PATH_MAX, storage_home(service->context), "erased");
}

/* Returns true if all log segments up to the erasure have been deleted, and none of them is being
 * repaired. A repair keeps a copy of its segment until it notices that the segment was deleted. */
static bool are_segments_gone(const struct erasure_service *service, const struct erasure *erasure)
{
    const struct segment_repair *repair = &service->maintenance->repair;
    return service->segments->count > 0 && service->segments->handles[0]->first > erasure->index &&
           service->maintenance->purge.deletion.path == NULL &&
           (repair->path == NULL || repair->first > erasure->index);
}

/* The rows of deletions and tags that are past their retention ("forgotten") must have been removed
 * from state.db before the file is rewritten. */
static bool has_forgotten_rows(const struct erasure_service *service)
{
    const struct apply_mark *at = &service->writer->durable_at;
    return service->maintenance->removed_id < at->forgotten_id ||
           service->writer->sweep.done_id < at->tags.forgotten_id;
}

/* Returns true if maintenance can do a step that the erasure waits for. The repeated attempts to
 * read a corrupt value do not count. */
static bool is_preparing(const struct erasure_service *service, uint64_t now_ms)
{
    const struct segment_purge *purge = &service->maintenance->purge;
    const struct state_writer *writer = service->writer;
    return service->obstacle == ERR_NONE &&
           now_ms > purge->not_before_ms + SEGMENT_PURGE_RETRY_MS &&
           (has_forgotten_rows(service) ||
            segment_purge_needs_check(purge, service->segments, writer) ||
            segment_purge_due(purge, service->segments, writer, now_ms)) &&
           state_writer_has_space(writer);
}

/* Returns true while the log that the start found is being applied. It would fill the room for the
 * backlog of a rewrite, and delay the node's readiness. Without a leader, this ends by itself. */
static bool is_replaying(const struct erasure_service *service, uint64_t now_ms)
{
    enum { IDLE_MS = 3000 };
    return service->segments->applied < service->context->found->last_index &&
           (service->writer->buffer.dirty || now_ms < service->writer->flushed_ms + IDLE_MS);
}

/* Returns true if the next step of an unfinished erasure can run. */
static bool is_due(const struct erasure_service *service, uint64_t now_ms)
{
    const struct apply_mark *at = &service->writer->durable_at;
    return at->erasure.ts > service->erased_ts && now_ms >= service->not_before_ms &&
           are_segments_gone(service, &at->erasure) && service->snapshots->installing == 0 &&
           !has_forgotten_rows(service);
}

/* Returns the free disk space needed to rewrite state.db. The rewrite creates a temporary copy and
 * a WAL, each as large as state.db. Enough space must remain for the node to keep accepting
 * writes. */
static uint64_t needed_bytes(const struct erasure_service *service)
{
    return 2 * disk_space_of_file(service->writer->state.store.path, "") +
           service->context->disk_low_bytes + DISK_SPACE_MARGIN_BYTES;
}

static void postpone(struct erasure_service *service, enum err obstacle, uint64_t now_ms)
{
    bool has_reader = obstacle == ERR_BUSY || obstacle == ERR_LOCKED;
    if (obstacle != service->obstacle)
        log_warn("erasure_waits", kv_err(obstacle), kv_u64("needed_bytes", needed_bytes(service)));
    service->obstacle = obstacle;
    service->not_before_ms = now_ms + (has_reader ? STATE_WRITER_RETRY_MS : STATE_WRITER_FULL_MS);
}

/* Drops the snapshots and prepares the job that rewrites state.db, or postpones the rewrite if disk
 * space is short. A snapshot holds a copy of state.db and hard links to the deleted segments, so
 * dropping it may free enough space. While space stays short, the snapshot is dropped only on the
 * first attempt, so that backups keep working while the erasure waits. */
static enum err begin_rewrite(struct erasure_service *service, uint64_t now_ms)
{
    struct state_writer *writer = service->writer;
    bool has_room = disk_space_is_free(writer->state.store.path, needed_bytes(service));
    if (has_room && is_replaying(service, now_ms))
        return ERR_NONE;
    if (has_room || service->obstacle != ERR_NOSPACE)
        TRY(snapshot_drop(&service->snapshots->snapshot));
    if (!has_room) {
        postpone(service, ERR_NOSPACE, now_ms);
        return ERR_NONE;
    }
    TRY(snapshot_receive_drop(&service->snapshots->incoming));
    log_info("erasure_rewrites", kv_u64("index", writer->durable_at.erasure.index));
    writer->job.kind = FLUSH_JOB_REWRITE;
    writer->job.past = writer->past.base;
    return ERR_NONE;
}

/* Returns true if the file belongs to a log segment that no longer exists. A crash can leave the
 * WAL or the temporary index of such a segment behind. */
static bool is_orphan(int directory_fd, const char *name)
{
    char segment[SEGMENT_NAME_MAX];
    uint32_t number;
    uint64_t suffix;
    const char *extension = strstr(name, ".db");
    if (extension == NULL)
        return false;
    (void)snprintf(segment, sizeof segment, "%.*s.db", (int)(extension - name), name);
    return segment_name_parse(segment, &number, &suffix) &&
           faccessat(directory_fd, segment, F_OK, 0) != 0 && errno == ENOENT;
}

static enum err remove_leftovers(const char *path)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return disk_io_refused(errno, "directory_not_listed", path);
    char leftover[PATH_MAX];
    enum err err = ERR_NONE;
    for (const struct dirent *at; err == ERR_NONE && (at = readdir(directory)) != NULL;)
        if (strstr(at->d_name, ".damaged") != NULL || is_orphan(dirfd(directory), at->d_name))
            err = generation_remove(path_join(leftover, sizeof leftover, path, at->d_name));
    closedir(directory);
    return err == ERR_NONE ? store_sync_directory(path) : err;
}

/* Reports the last completed erasure to the apply thread. Reports 0 while a snapshot is being
 * received or installed, because the snapshot may come from a node that has not finished
 * erasing. */
static void report(struct erasure_service *service)
{
    const struct snapshot_service *snapshots = service->snapshots;
    uint64_t ts = snapshots->incoming.active || snapshots->installing != 0 ? 0 : service->erased_ts;
    if (ts != service->reported_ts)
        work_item_push(&service->context->queues->apply, WORK_ERASED, ts, 0);
    service->reported_ts = ts;
}

/* Deletes leftover files, and records the erasure as complete in the file `erased`. Each directory
 * is synced first, so that a crash cannot bring back a deleted file after `erased` is written. */
static enum err finish(struct erasure_service *service, const struct erasure *erasure)
{
    const struct storage_context *context = service->context;
    char path[PATH_MAX];
    /* Wait while a snapshot is being installed, because generation_sweep() would remove the
     * directory in which the snapshot is staged. */
    if (service->snapshots->installing != 0)
        return ERR_BUSY;
    TRY(generation_sweep(context->base->data, context->found->generation, true));
    TRY(segment_repair_remove_stale_copy(&service->maintenance->repair, storage_home(context)));
    TRY(remove_leftovers(context->base->data));
    TRY(remove_leftovers(storage_home(context)));
    TRY(remove_leftovers(path_join(path, sizeof path, storage_home(context), "log")));
    TRY(small_file_write(record_path(service, path), SPAN(erasure, sizeof *erasure)));
    log_info("history_erased", kv_u64("index", erasure->index),
             kv_u64("last_id", erasure->last_id));
    service->erased_ts = erasure->ts;
    service->obstacle = ERR_NONE;
    report(service);
    return ERR_NONE;
}

/* Removes the file `erased` if it does not match state.db and the log segments. A node that has
 * lost its data may receive the erased entries again, and must then repeat the erasure. */
enum err erasure_service_open(struct erasure_service *service)
{
    const struct erasure *erasure = &service->writer->written_at.erasure;
    char path[PATH_MAX];
    uint8_t content[SMALL_FILE_MAX];
    size_t size;
    if (access(record_path(service, path), F_OK) != 0)
        return ERR_NONE;
    if (small_file_read(path, content, &size) == ERR_NONE && are_segments_gone(service, erasure) &&
        span_equal(SPAN(content, size), SPAN(erasure, sizeof *erasure))) {
        service->erased_ts = erasure->ts;
        report(service);
        return ERR_NONE;
    }
    TRY(generation_remove(path));
    return store_sync_parent(path);
}

bool erasure_service_is_pending(const struct erasure_service *service)
{
    return service->writer->buffer.at.erasure.ts > service->reported_ts;
}

uint64_t erasure_service_progress(const struct erasure_service *service)
{
    return erasure_service_is_pending(service) ? service->steps + service->writer->job.erasure_steps
                                               : 0;
}

enum err erasure_service_begin_job(struct erasure_service *service, uint64_t now_ms)
{
    struct state_writer *writer = service->writer;
    report(service);
    service->steps += erasure_service_is_pending(service) && is_preparing(service, now_ms);
    if (!is_due(service, now_ms))
        return ERR_NONE;
    if (service->rewritten_ts != writer->durable_at.erasure.ts)
        return begin_rewrite(service, now_ms);
    writer->job.kind = FLUSH_JOB_EMPTY_WAL;
    return ERR_NONE;
}

enum err erasure_service_end_job(struct erasure_service *service, uint64_t now_ms)
{
    struct state_writer *writer = service->writer;
    bool was_rewrite = writer->job.kind == FLUSH_JOB_REWRITE;
    enum err err = writer->job.err;
    writer->job.kind = FLUSH_JOB_NONE;
    if (err == ERR_IO || err == ERR_CORRUPT)
        return state_damage_on_corrupt(writer->state.store.path, err);
    if (err == ERR_NONE && was_rewrite)
        service->rewritten_ts = writer->durable_at.erasure.ts;
    else if (err == ERR_NONE)
        err = finish(service, &writer->durable_at.erasure);
    if (err != ERR_NONE)
        postpone(service, err, now_ms);
    return ERR_NONE;
}
