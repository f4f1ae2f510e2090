#include "storage/snapshot/snapshot.h"

#include "common/log.h"
#include "common/text.h"
#include "common/worker.h"
#include "storage/file/disk_space.h"
#include "storage/file/file_path.h"
#include "storage/file/generation.h"
#include "storage/file/small_file.h"
#include "storage/state/state_damage.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4096, COPY_BYTES = 1 << 20 };

/* ---- beginning and ending -------------------------------------------------------------------- */

static void reset(struct snapshot *snapshot)
{
    store_copy_close(&snapshot->copy);
    segment_free(snapshot->writer);
    snapshot->writer = NULL;
    state_close(&snapshot->copied);
    state_check_close(&snapshot->check);
    file_digest_close(&snapshot->digest);
    manifest_close(&snapshot->manifest);
    snapshot_dir_close(&snapshot->ready);
    snapshot->phase = SNAPSHOT_NONE;
}

/* A snapshot must not be what makes the disk full. */
static bool has_room(const struct snapshot *snapshot)
{
    uint64_t needed = snapshot->state_bytes + 2ull * SEGMENT_BYTES_MAX + snapshot->spare_bytes;
    return disk_space_is_free(snapshot->data_dir, needed);
}

/* Freeing the copy of state.db takes time in proportion to its size. That is left to its last
 * close, in another thread, unless the next snapshot would need the space. */
static enum err remove_files(const struct snapshot *snapshot)
{
    char path[PATH_BYTES_MAX];
    path_join(path, sizeof path, snapshot->directory, "state.db");
    int fd = has_room(snapshot) ? open(path, O_WRONLY | O_CLOEXEC) : -1;
    enum err err = generation_remove(snapshot->directory);
    if (fd >= 0)
        worker_close_in_background(fd);
    return err;
}

static enum err begin(struct snapshot *snapshot, struct state_writer *writer)
{
    char path[PATH_BYTES_MAX];
    snapshot->state_bytes = disk_space_of_file(writer->state.store.path, "");
    TRY(remove_files(snapshot));
    if (!has_room(snapshot))
        return ERR_NOSPACE;
    TRY(small_file_directory(snapshot->directory));
    TRY(small_file_directory(path_join(path, sizeof path, snapshot->directory, "log")));
    manifest_add(&snapshot->manifest, "state.db");
    return store_copy_begin(&snapshot->copy, &writer->state.store,
                            path_join(path, sizeof path, snapshot->directory, "state.db"));
}

/* ---- sealed segments ------------------------------------------------------------------------- */

static enum err link_file(struct snapshot *snapshot, const char *from, const char *suffix,
                          const struct digest *digest)
{
    char source[PATH_BYTES_MAX], path[PATH_BYTES_MAX], name[MANIFEST_NAME_MAX];
    struct stat at;
    snprintf(source, sizeof source, "%s%s", from, suffix);
    snprintf(name, sizeof name, "log/%s%s", file_path_name(from), suffix);
    if (link(source, path_join(path, sizeof path, snapshot->directory, name)) != 0 ||
        stat(path, &at) != 0) {
        log_error("file_not_linked", kv_text("file", source), kv_text("text", strerror(errno)));
        return ERR_IO;
    }
    struct manifest_file *file = manifest_add(&snapshot->manifest, name);
    file->size = (uint64_t)at.st_size;
    if (digest != NULL)
        file->digest = *digest;
    return ERR_NONE;
}

/* In one step, because the log may be cut between two steps. */
static enum err link_sealed(struct snapshot *snapshot, const struct segment_set *segments)
{
    struct manifest *manifest = &snapshot->manifest;
    snapshot->next_row = manifest->first_index;
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        const struct segment_handle *handle = segments->handles[slot];
        if (!handle->indexed || handle->last > manifest->index)
            return ERR_NONE;
        TRY(link_file(snapshot, handle->path, "", &handle->summary.file));
        TRY(link_file(snapshot, handle->path, ".index", NULL));
        snapshot->next_row = handle->last + 1;
    }
    return ERR_NONE;
}

static enum err read_mark(struct snapshot *snapshot, struct apply_mark *mark)
{
    char path[PATH_BYTES_MAX];
    SCOPED(state) state = {0};
    TRY(state_open_reader(&state, path_join(path, sizeof path, snapshot->directory, "state.db")));
    return state_read_mark(&state, mark);
}

static enum err copy_state(struct snapshot *snapshot, struct segment_set *segments)
{
    struct manifest *manifest = &snapshot->manifest;
    struct apply_mark mark;
    bool done;
    TRY(store_copy_step(&snapshot->copy, &done));
    if (!done)
        return ERR_NONE;
    store_copy_close(&snapshot->copy);
    TRY(read_mark(snapshot, &mark));
    if (mark.index == 0 || segments->count == 0)
        return ERR_NOT_READY; /* a new node: state.db is still empty */
    memcpy(manifest->cluster, mark.cluster, sizeof manifest->cluster);
    memcpy(manifest->change_hash, mark.hash, HASH_SIZE);
    manifest->history = mark.history;
    manifest->index = mark.index;
    manifest->term = mark.term;
    manifest->last_id = mark.last_id;
    manifest->first_index = segments->handles[0]->first;
    TRY(link_sealed(snapshot, segments));
    snapshot->phase = SNAPSHOT_ROWS;
    return ERR_NONE;
}

/* ---- rows of unsealed segments --------------------------------------------------------------- */

static enum err open_writer(struct snapshot *snapshot, struct segment_set *segments)
{
    char path[PATH_BYTES_MAX], name[MANIFEST_NAME_MAX];
    SCOPED(segment_base) base = {0};
    struct segment_handle *handle = segment_set_find(segments, snapshot->next_row);
    if (handle == NULL)
        return ERR_CORRUPT;
    uint64_t end = snapshot->manifest.index;
    snapshot->writer_end = handle->last < end ? handle->last : end;
    snprintf(name, sizeof name, "log/%s", file_path_name(handle->path));
    manifest_add(&snapshot->manifest, name);
    snapshot->writer = bytes_zeroed(1, sizeof *snapshot->writer);
    TRY(segment_open(snapshot->writer, path_join(path, sizeof path, snapshot->directory, name)));
    enum err err = segment_set_base(segments, handle, &base);
    if (err == ERR_NOT_FOUND)
        return ERR_NONE; /* segments of early versions have no base */
    TRY(err);
    TRY(store_begin(&snapshot->writer->store));
    TRY(segment_write_base(snapshot->writer, &base));
    return store_commit(&snapshot->writer->store);
}

static enum err append_records(struct snapshot *snapshot, struct span records)
{
    struct manifest *manifest = &snapshot->manifest;
    struct span record;
    while (entry_next(&records, &record)) {
        TRY(segment_append(snapshot->writer, record));
        snapshot->next_row = entry_index_of(record) + 1;
        if (entry_index_of(record) == manifest->index)
            memcpy(manifest->log_hash, entry_hash_of(record), HASH_SIZE);
    }
    return ERR_NONE;
}

static enum err copy_rows(struct snapshot *snapshot, struct segment_set *segments)
{
    SCOPED(bytes) records = {0};
    if (snapshot->writer == NULL)
        return open_writer(snapshot, segments);
    if (snapshot->next_row > snapshot->writer_end) {
        TRY(segment_seal(snapshot->writer));
        segment_free(snapshot->writer);
        snapshot->writer = NULL;
        return ERR_NONE;
    }
    TRY(segment_set_read(segments, snapshot->next_row, snapshot->writer_end, COPY_BYTES, &records));
    TRY(store_begin(&snapshot->writer->store));
    TRY(append_records(snapshot, bytes_span(&records)));
    return store_commit(&snapshot->writer->store);
}

/* Reads the last entry again: if the log ends with a sealed segment, no row was copied. */
static enum err find_log_hash(struct snapshot *snapshot, struct segment_set *segments)
{
    SCOPED(bytes) record = {0};
    uint64_t index = snapshot->manifest.index;
    TRY(segment_set_read(segments, index, index, 1, &record));
    memcpy(snapshot->manifest.log_hash, entry_hash_of(bytes_span(&record)), HASH_SIZE);
    return ERR_NONE;
}

static enum err finish_rows(struct snapshot *snapshot, struct segment_set *segments)
{
    char path[PATH_BYTES_MAX];
    if (snapshot->writer != NULL || snapshot->next_row <= snapshot->manifest.index)
        return copy_rows(snapshot, segments);
    TRY(find_log_hash(snapshot, segments));
    snapshot->check.at_rest = true;
    snapshot->check.first_index = snapshot->manifest.first_index;
    snapshot->phase = SNAPSHOT_CHECK;
    return state_open_reader(&snapshot->copied,
                             path_join(path, sizeof path, snapshot->directory, "state.db"));
}

static enum err check_copy(struct snapshot *snapshot)
{
    bool done;
    TRY(state_check_step(&snapshot->check, &snapshot->copied, &done));
    if (!done)
        return ERR_NONE;
    state_close(&snapshot->copied);
    snapshot->next_digest = 0;
    snapshot->phase = SNAPSHOT_DIGEST;
    return ERR_NONE;
}

/* ---- digests and manifest -------------------------------------------------------------------- */

static enum err complete(struct snapshot *snapshot, uint64_t now_ms)
{
    char path[PATH_BYTES_MAX];
    SCOPED(bytes) text = {0};
    TRY(store_sync_directory(path_join(path, sizeof path, snapshot->directory, "log")));
    manifest_encode(&snapshot->manifest, &text);
    TRY(snapshot_dir_write_manifest(snapshot->directory, bytes_span(&text)));
    manifest_close(&snapshot->manifest);
    TRY(snapshot_dir_open(&snapshot->ready, snapshot->directory));
    snapshot->phase = SNAPSHOT_READY;
    snapshot->used_ms = snapshot->advanced_ms = now_ms;
    snapshot->read_end = 0;
    snapshot->made++;
    log_info("snapshot_made", kv_u64("index", snapshot->ready.manifest.index),
             kv_u64("files", snapshot->ready.manifest.count), kv_u64("bytes", snapshot->ready.size),
             kv_u64("took_ms", now_ms - snapshot->begun_ms));
    return ERR_NONE;
}

static enum err digest_files(struct snapshot *snapshot, uint64_t now_ms)
{
    char path[PATH_BYTES_MAX];
    struct stat at;
    bool done = false;
    while (snapshot->next_digest < snapshot->manifest.count &&
           snapshot->manifest.files[snapshot->next_digest].digest.size > 0)
        snapshot->next_digest++;
    if (snapshot->next_digest == snapshot->manifest.count)
        return complete(snapshot, now_ms);
    struct manifest_file *file = &snapshot->manifest.files[snapshot->next_digest];
    if (!snapshot->digest.open) {
        if (stat(path_join(path, sizeof path, snapshot->directory, file->name), &at) != 0)
            return ERR_IO;
        file->size = (uint64_t)at.st_size;
        return file_digest_begin(&snapshot->digest, path, DIGEST_SIZE);
    }
    TRY(file_digest_step(&snapshot->digest, &file->digest, &done));
    if (done)
        file_digest_close(&snapshot->digest);
    return ERR_NONE;
}

static enum err work(struct snapshot *snapshot, struct state_writer *writer,
                     struct segment_set *segments, uint64_t now_ms)
{
    switch (snapshot->phase) {
    case SNAPSHOT_STATE:
        return snapshot->copy.path == NULL ? begin(snapshot, writer)
                                           : copy_state(snapshot, segments);
    case SNAPSHOT_ROWS:
        return finish_rows(snapshot, segments);
    case SNAPSHOT_CHECK:
        return check_copy(snapshot);
    case SNAPSHOT_DIGEST:
        return digest_files(snapshot, now_ms);
    default:
        return ERR_NONE;
    }
}

/* ---- public, in header order ----------------------------------------------------------------- */

enum err snapshot_open(struct snapshot *snapshot, const char *data_dir, uint64_t spare_bytes)
{
    assert(snapshot->directory == NULL);
    snapshot->data_dir = data_dir;
    snapshot->spare_bytes = spare_bytes;
    snapshot->directory = file_path_new(data_dir, "snapshot");
    if (snapshot_dir_open(&snapshot->ready, snapshot->directory) != ERR_NONE)
        return snapshot_drop(snapshot);
    snapshot->phase = SNAPSHOT_READY;
    log_info("snapshot_found", kv_u64("index", snapshot->ready.manifest.index));
    return ERR_NONE;
}

void snapshot_close(struct snapshot *snapshot)
{
    reset(snapshot);
    bytes_free(snapshot->directory);
    *snapshot = (struct snapshot){0};
}

void snapshot_check_disk(struct snapshot *snapshot)
{
    snapshot->is_disk_low = snapshot->phase == SNAPSHOT_READY &&
                            !disk_space_is_free(snapshot->data_dir, snapshot->spare_bytes);
    if (snapshot->phase == SNAPSHOT_READY &&
        !disk_space_is_free(snapshot->data_dir, snapshot->spare_bytes + SEGMENT_BYTES_MAX))
        snapshot->read_end = snapshot->ready.size; /* no later slice counts as progress */
}

/* Its hard links keep the space of trimmed segments, which a low disk needs back. */
static bool is_unused(const struct snapshot *snapshot, uint64_t now_ms)
{
    if (snapshot->phase != SNAPSHOT_READY || now_ms < snapshot->used_ms + SNAPSHOT_IN_USE_MS)
        return false;
    return now_ms >= snapshot->used_ms + SNAPSHOT_KEPT_MS || snapshot->is_disk_low;
}

bool snapshot_due(const struct snapshot *snapshot, uint64_t now_ms)
{
    bool making = snapshot->phase != SNAPSHOT_NONE && snapshot->phase != SNAPSHOT_READY;
    return making || is_unused(snapshot, now_ms);
}

enum err snapshot_step(struct snapshot *snapshot, struct state_writer *writer,
                       struct segment_set *segments, uint64_t now_ms)
{
    if (snapshot->used_ms == 0)
        snapshot->used_ms = now_ms; /* made by an earlier process */
    if (is_unused(snapshot, now_ms))
        return snapshot_drop(snapshot);
    snapshot->failed = work(snapshot, writer, segments, now_ms);
    if (snapshot->failed == ERR_NONE)
        return ERR_NONE;
    if (snapshot->phase == SNAPSHOT_CHECK && snapshot->failed == ERR_CORRUPT) /* state.db is, too */
        return state_damage_on_corrupt(writer->state.store.path, ERR_CORRUPT);
    bool no_state = snapshot->failed == ERR_NOT_READY;
    if (!no_state)
        log_warn("snapshot_not_made", kv_err(snapshot->failed));
    snapshot->not_before_ms = now_ms + (no_state ? SNAPSHOT_NO_STATE_MS : SNAPSHOT_RETRY_MS);
    return snapshot_drop(snapshot);
}

/* True: a new reader may begin with this snapshot. An old one still serves while somebody reads it,
 * so that every reader can finish (I17). But if the entries after it were cut from the log, nobody
 * can continue from it. */
static bool is_fresh(const struct snapshot *snapshot, const struct snapshot_limits *limits,
                     uint64_t now_ms)
{
    uint64_t index = snapshot->ready.manifest.index;
    if (index < limits->min_index)
        return false;
    bool is_recent = index >= limits->keep_index && limits->applied < index + SNAPSHOT_LAG_MAX;
    return index >= limits->first_index &&
           (is_recent || now_ms < snapshot->used_ms + SNAPSHOT_IN_USE_MS);
}

static bool has_id(const struct snapshot *snapshot, struct span id)
{
    return id.size == 0 || span_equal(id, SPAN(snapshot->ready.id, HASH_SIZE));
}

/* True: a new snapshot would end before min_index as well, or somebody still reads the old one. */
static bool must_wait(const struct snapshot *snapshot, const struct snapshot_limits *limits,
                      uint64_t now_ms)
{
    uint64_t index = snapshot->ready.manifest.index;
    return limits->written < limits->min_index ||
           (snapshot->phase == SNAPSHOT_READY && index < limits->min_index &&
            index >= limits->first_index && now_ms < snapshot->used_ms + SNAPSHOT_IN_USE_MS);
}

enum err snapshot_get(struct snapshot *snapshot, struct span id,
                      const struct snapshot_limits *limits, uint64_t now_ms,
                      struct snapshot_dir **ready)
{
    bool is_ready = snapshot->phase == SNAPSHOT_READY;
    if (is_ready && has_id(snapshot, id) && (id.size > 0 || is_fresh(snapshot, limits, now_ms))) {
        snapshot->used_ms = now_ms;
        *ready = &snapshot->ready;
        return ERR_NONE;
    }
    if (id.size > 0)
        return ERR_NOT_FOUND;
    if (must_wait(snapshot, limits, now_ms))
        return ERR_NOT_READY;
    if (snapshot->phase == SNAPSHOT_NONE && now_ms < snapshot->not_before_ms)
        return snapshot->failed;
    if (is_ready)
        reset(snapshot);
    if (snapshot->phase == SNAPSHOT_NONE) {
        snapshot->phase = SNAPSHOT_STATE;
        snapshot->begun_ms = snapshot->used_ms = now_ms;
    }
    return ERR_NOT_READY;
}

enum err snapshot_drop(struct snapshot *snapshot)
{
    reset(snapshot);
    return remove_files(snapshot);
}

void snapshot_was_read(struct snapshot *snapshot, uint64_t end, uint64_t now_ms)
{
    uint64_t ago_ms = SNAPSHOT_IN_USE_MS - SNAPSHOT_READ_MS;
    if (end > snapshot->read_end)
        snapshot->advanced_ms = now_ms;
    snapshot->read_end = max_u64(snapshot->read_end, end);
    if (end == snapshot->ready.size)
        snapshot->used_ms = now_ms > ago_ms ? now_ms - ago_ms : 1;
}

uint64_t snapshot_end_index(const struct snapshot *snapshot, uint64_t written, uint64_t now_ms)
{
    if (snapshot->phase != SNAPSHOT_READY)
        return snapshot->phase > SNAPSHOT_STATE ? snapshot->manifest.index : written;
    uint64_t wait_ms =
        snapshot->read_end < snapshot->ready.size ? SNAPSHOT_IN_USE_MS : SNAPSHOT_READ_MS;
    return now_ms < snapshot->advanced_ms + wait_ms ? snapshot->ready.manifest.index : written;
}
