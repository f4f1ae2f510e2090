#include "storage/maintenance/segment_repair.h"

#include "common/log.h"
#include "common/text.h"
#include "storage/file/disk_space.h"
#include "storage/file/generation.h"
#include "storage/file/small_file.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4096, ROWS_BYTES = 256 << 10 };

/* ---- begin and end --------------------------------------------------------------------------- */

static void reset(struct segment_repair *repair)
{
    segment_free(repair->copy);
    if (repair->copy_path != NULL && segment_remove(repair->copy_path) != ERR_NONE)
        log_warn("copy_left", kv_text("path", repair->copy_path));
    file_digest_close(&repair->digest);
    index_summary_close(&repair->summary);
    bytes_free(repair->path);
    bytes_free(repair->copy_path);
    repair->copy = NULL;
    repair->path = repair->copy_path = NULL;
    repair->needs_entries = false;
}

void segment_repair_open(struct segment_repair *repair, uint64_t spare_bytes)
{
    repair->spare_bytes = spare_bytes;
}

void segment_repair_close(struct segment_repair *repair)
{
    reset(repair);
    *repair = (struct segment_repair){0};
}

/* The segment stays damaged, and is tried again later. */
static void give_up(struct segment_repair *repair, uint64_t now_ms, const char *why)
{
    log_error("segment_not_mended", kv_text("path", repair->path), kv_text("why", why),
              kv_u64("index", repair->next));
    repair->not_before_ms = now_ms + SEGMENT_REPAIR_RETRY_MS;
    repair->skipped = repair->first;
    reset(repair);
}

/* A full disk ends the repair, not the node. */
static enum err check_full(struct segment_repair *repair, uint64_t now_ms, enum err err)
{
    if (err != ERR_NOSPACE)
        return err;
    give_up(repair, now_ms, "the disk has too little free space for the new file");
    return ERR_NONE;
}

/* Takes turns: begins after the segment that was given up last, so that none blocks the others. */
static struct segment_handle *find_damaged(const struct segment_repair *repair,
                                           const struct segment_set *segments)
{
    struct segment_handle *first = NULL;
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        struct segment_handle *handle = segments->handles[slot];
        if (!handle->damaged || !handle->indexed)
            continue;
        if (handle->first > repair->skipped)
            return handle;
        first = first != NULL ? first : handle;
    }
    return first;
}

/* True: another damaged segment waits. */
static bool blocks_others(const struct segment_repair *repair, const struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        const struct segment_handle *handle = segments->handles[slot];
        if (handle->damaged && handle->indexed && handle->first != repair->first)
            return true;
    }
    return false;
}

/* The segment under repair; NULL: it was cut meanwhile. */
static struct segment_handle *current_segment(const struct segment_repair *repair,
                                              const struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++)
        if (segments->handles[slot]->damaged &&
            strcmp(segments->handles[slot]->path, repair->path) == 0)
            return segments->handles[slot];
    return NULL;
}

/* A repair must not be what makes the disk low. */
static enum err check_free_space(const struct segment_repair *repair, const char *directory)
{
    struct stat old;
    uint64_t needed = stat(repair->path, &old) == 0 ? (uint64_t)old.st_size : SEGMENT_BYTES_MAX;
    return disk_space_is_free(directory, needed + repair->spare_bytes) ? ERR_NONE : ERR_NOSPACE;
}

/* The copy is LOG/mend/NAME, where recovery does not look for segments. */
static enum err open_copy(struct segment_repair *repair)
{
    char path[PATH_BYTES_MAX], *name;
    snprintf(path, sizeof path, "%s", repair->path);
    name = strrchr(path, '/');
    assert(name != NULL);
    snprintf(name, sizeof path - (size_t)(name - path), "/mend");
    TRY(generation_remove(path)); /* left by an earlier process */
    TRY(small_file_directory(path));
    TRY(check_free_space(repair, path));
    snprintf(path + strlen(path), sizeof path - strlen(path), "%s", repair->path + (name - path));
    repair->copy_path = string_copy(path);
    repair->copy = bytes_zeroed(1, sizeof *repair->copy);
    return segment_open(repair->copy, path);
}

/* Index, term and hash of the entry before the segment: the segment contains them, and so does the
 * end of the segment before it. */
static enum err find_base(struct segment_set *segments, struct segment_handle *handle,
                          struct segment_base *base)
{
    SCOPED(bytes) record = {0};
    enum err err = segment_set_base(segments, handle, base);
    if (err == ERR_NONE && base->index + 1 == handle->first)
        return ERR_NONE;
    segment_base_close(base);
    if (handle->first == 1)
        return ERR_NONE;
    struct segment_handle *previous = segment_set_find(segments, handle->first - 1);
    if (previous == NULL)
        return ERR_CORRUPT;
    /* This opens the reader of the previous segment. */
    TRY(segment_set_read(segments, previous->last, previous->last, 1, &record));
    return segment_next_base(previous->reader, base);
}

static enum err begin(struct segment_repair *repair, struct segment_set *segments, uint64_t now_ms)
{
    SCOPED(segment_base) base = {0};
    struct segment_handle *handle = find_damaged(repair, segments);
    repair->path = string_copy(handle->path);
    repair->first = repair->next = handle->first;
    repair->last = handle->last;
    enum err err = find_base(segments, handle, &base);
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND) {
        give_up(repair, now_ms, "the entry before it cannot be read either");
        return ERR_NONE;
    }
    TRY(err);
    memcpy(repair->hash, base.hash, HASH_SIZE);
    TRY(open_copy(repair));
    TRY(store_begin(&repair->copy->store));
    TRY(segment_write_base(repair->copy, &base));
    return store_commit_draft(&repair->copy->store);
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Appends the records that follow, and returns their number. */
static enum err append(struct segment_repair *repair, struct span records, uint32_t *count)
{
    struct span record;
    *count = 0;
    TRY(store_begin(&repair->copy->store));
    while (repair->next <= repair->last && entry_next(&records, &record)) {
        if (entry_index_of(record) < repair->next)
            continue;
        if (entry_index_of(record) != repair->next || !entry_is_intact(record) ||
            !entry_follows(record, repair->hash))
            break;
        TRY(segment_append(repair->copy, record));
        memcpy(repair->hash, entry_hash_of(record), HASH_SIZE);
        repair->next++;
        ++*count;
    }
    return store_commit_draft(&repair->copy->store);
}

static enum err copy_own(struct segment_repair *repair, struct segment_set *segments)
{
    SCOPED(bytes) rows = {0};
    uint32_t count;
    enum err err = segment_set_read(segments, repair->next, repair->last, ROWS_BYTES, &rows);
    if (err == ERR_IO || err == ERR_NOMEM)
        return err;
    TRY(append(repair, bytes_span(&rows), &count)); /* rows before the damage are intact */
    repair->needs_entries = count == 0;
    return ERR_NONE;
}

bool segment_repair_missing(const struct segment_repair *repair, uint64_t *from, uint64_t *to)
{
    *from = repair->next;
    *to = repair->last;
    return repair->path != NULL && repair->needs_entries;
}

enum err segment_repair_add(struct segment_repair *repair, struct span records, uint64_t now_ms)
{
    uint32_t count;
    if (repair->path == NULL || !repair->needs_entries)
        return ERR_NONE;
    enum err err = append(repair, records, &count);
    if (err != ERR_NONE)
        return check_full(repair, now_ms, err);
    repair->needs_entries = count == 0;
    repair->received += count;
    return ERR_NONE;
}

/* ---- the new file replaces the old one ------------------------------------------------------- */

/* The next segment was written when this one was intact, so its first entry proves the last one
 * here. */
static enum err check_end(struct segment_repair *repair, struct segment_set *segments,
                          bool *follows)
{
    SCOPED(bytes) record = {0};
    *follows = true;
    if (repair->last >= segments->applied)
        return ERR_NONE;
    enum err err = segment_set_read(segments, repair->last + 1, repair->last + 1, 1, &record);
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND)
        return ERR_NONE; /* damaged as well: it proves nothing */
    TRY(err);
    *follows = entry_follows(bytes_span(&record), repair->hash);
    return ERR_NONE;
}

static enum err keep_old_file(const char *path)
{
    char kept[PATH_BYTES_MAX];
    snprintf(kept, sizeof kept, "%s.damaged", path);
    TRY(segment_repair_remove_old_file(path));
    return link(path, kept) == 0 || errno == ENOENT ? ERR_NONE : ERR_IO;
}

static enum err replace_file(struct segment_repair *repair, struct segment_handle *handle)
{
    segment_set_release(handle);
    TRY(keep_old_file(handle->path));
    return rename(repair->copy_path, handle->path) == 0 ? ERR_NONE : ERR_IO;
}

/* The .index file has the digest of the segment file, so it is replaced too. */
static enum err write_index(struct index_job *job)
{
    const struct segment_repair *repair = job->owner;
    if (index_file_load(job->handle->path, &job->index) != ERR_NONE)
        return ERR_CORRUPT;
    return index_job_write(job, &job->index, &repair->summary.file);
}

static enum err replace(struct index_job *job, enum err err)
{
    struct segment_repair *repair = job->owner;
    struct segment_handle *handle = job->handle;
    if (err != ERR_NONE && err != ERR_CORRUPT)
        return check_full(repair, repair->active_ms, err);
    TRY(replace_file(repair, handle));
    handle->summary.file = repair->summary.file;
    handle->index_damaged = err == ERR_CORRUPT;
    if (!handle->index_damaged)
        TRY(index_job_commit(job)); /* syncs the directory */
    handle->damaged = false;
    repair->segments->changed++;
    handle->bytes = 0;
    repair->repaired++;
    log_info("segment_mended", kv_text("path", handle->path), kv_u64("given", repair->received));
    reset(repair);
    return ERR_NONE;
}

static enum err finish(struct segment_repair *repair, struct segment_set *segments,
                       struct segment_handle *handle, uint64_t now_ms)
{
    static const struct index_task task = {write_index, replace};
    bool follows, done;
    if (repair->copy != NULL) {
        TRY(check_end(repair, segments, &follows));
        if (!follows) {
            give_up(repair, now_ms, "the next segment does not follow from it");
            return ERR_NONE;
        }
        TRY(segment_seal(repair->copy));
        segment_free(repair->copy);
        repair->copy = NULL;
        return file_digest_begin(&repair->digest, repair->copy_path, DIGEST_SIZE);
    }
    TRY(file_digest_step(&repair->digest, &repair->summary.file, &done));
    if (!done)
        return ERR_NONE;
    repair->segments = segments;
    return index_job_start(&segments->job, &task, handle, repair);
}

bool segment_repair_due(const struct segment_repair *repair, const struct segment_set *segments,
                        uint64_t now_ms)
{
    if (index_job_is_running(&segments->job))
        return false;
    if (repair->path == NULL)
        return now_ms >= repair->not_before_ms && find_damaged(repair, segments) != NULL;
    return !repair->needs_entries || current_segment(repair, segments) == NULL ||
           (now_ms >= repair->active_ms + SEGMENT_REPAIR_TIMEOUT_MS &&
            blocks_others(repair, segments));
}

enum err segment_repair_step(struct segment_repair *repair, struct segment_set *segments,
                             uint64_t now_ms)
{
    if (repair->path == NULL)
        return check_full(repair, now_ms, begin(repair, segments, now_ms));
    struct segment_handle *handle = current_segment(repair, segments);
    if (handle == NULL) {
        reset(repair);
        return ERR_NONE;
    }
    if (repair->needs_entries) {
        give_up(repair, now_ms, "no other server sent the missing entries");
        return ERR_NONE;
    }
    repair->active_ms = now_ms;
    enum err err = repair->next <= repair->last ? copy_own(repair, segments)
                                                : finish(repair, segments, handle, now_ms);
    return check_full(repair, now_ms, err);
}

enum err segment_repair_remove_old_file(const char *path)
{
    char kept[PATH_BYTES_MAX];
    snprintf(kept, sizeof kept, "%s.damaged", path);
    return unlink(kept) == 0 || errno == ENOENT ? ERR_NONE : ERR_IO;
}

/* A repair in progress has already replaced it with its own. */
enum err segment_repair_remove_stale_copy(const struct segment_repair *repair, const char *home)
{
    char path[PATH_BYTES_MAX];
    snprintf(path, sizeof path, "%s/log/mend", home);
    return repair->copy_path == NULL ? generation_remove(path) : ERR_NONE;
}
