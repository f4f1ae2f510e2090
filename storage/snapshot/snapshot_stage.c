#include "storage/snapshot/snapshot_stage.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "storage/file/generation.h"
#include "storage/state/state_check.h"

#include <errno.h>
#include <stdio.h>

enum { PATH_BYTES_MAX = 4096, RECORD_BYTES = 1 };

/* The manifest must describe the state (I16). */
static enum err check_state(const char *directory, const struct manifest *manifest)
{
    char path[PATH_BYTES_MAX];
    SCOPED(state) state = {0};
    struct apply_mark mark;
    TRY(state_open_reader(&state, path_join(path, sizeof path, directory, "state.db")));
    TRY(state_read_mark(&state, &mark));
    bool same = mark.index == manifest->index && mark.term == manifest->term &&
                mark.last_id == manifest->last_id && mark.history == manifest->history &&
                memcmp(mark.cluster, manifest->cluster, sizeof mark.cluster) == 0 &&
                memcmp(mark.hash, manifest->change_hash, HASH_SIZE) == 0;
    return same ? ERR_NONE : ERR_CORRUPT;
}

static enum err check_last(struct segment *segment, const struct manifest *manifest)
{
    SCOPED(bytes) record = {0};
    uint64_t index = manifest->index, last;
    if (segment->last != index)
        return ERR_CORRUPT;
    enum err err = segment_read(segment, index, index, RECORD_BYTES, &record, &last);
    TRY(err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
    struct span found = bytes_span(&record);
    bool same = entry_term_of(found) == manifest->term &&
                memcmp(entry_hash_of(found), manifest->log_hash, HASH_SIZE) == 0;
    return same ? ERR_NONE : ERR_CORRUPT;
}

static enum err check_first(const char *directory, const struct manifest *manifest)
{
    char path[PATH_BYTES_MAX];
    SCOPED(segment) segment = {0};
    TRY(segment_open_sealed(&segment,
                            path_join(path, sizeof path, directory, manifest->files[1].name)));
    return segment.first == manifest->first_index ? ERR_NONE : ERR_CORRUPT;
}

/* Opening the newest segment for writing puts it into WAL mode, as recovery expects it. */
static enum err open_newest(const struct snapshot_receive *incoming, const char *name)
{
    char path[PATH_BYTES_MAX];
    SCOPED(segment) segment = {0};
    TRY(segment_open(&segment, path_join(path, sizeof path, incoming->directory, name)));
    return check_last(&segment, &incoming->manifest);
}

static enum err write_base(struct segment *segment, struct segment *previous)
{
    SCOPED(segment_base) base = {0};
    TRY(segment_next_base(previous, &base));
    TRY(store_begin(&segment->store));
    TRY(segment_write_base(segment, &base));
    return store_commit(&segment->store);
}

/* If the log ends with a sealed segment, an empty one is added. Its base is written at once,
 * because a start needs it even if the sealed segment is damaged. */
static enum err add_newest(const struct snapshot_receive *incoming, const char *sealed,
                           char newest[SEGMENT_NAME_MAX])
{
    char path[PATH_BYTES_MAX], name[MANIFEST_NAME_MAX];
    SCOPED(segment) last = {0};
    SCOPED(segment) segment = {0};
    TRY(segment_open_sealed(&last, path_join(path, sizeof path, incoming->directory, sealed)));
    TRY(check_last(&last, &incoming->manifest));
    segment_name(last.number + 1, random_u64(), newest);
    snprintf(name, sizeof name, "log/%s", newest);
    TRY(segment_open(&segment, path_join(path, sizeof path, incoming->directory, name)));
    return write_base(&segment, &last);
}

static enum err prepare(const struct snapshot_receive *incoming, char newest[SEGMENT_NAME_MAX])
{
    const struct manifest *manifest = &incoming->manifest;
    const struct manifest_file *last = &manifest->files[manifest->count - 1];
    bool ends_sealed = manifest_segment_name(last) == NULL;
    if (ends_sealed)
        last--;
    TRY(check_state(incoming->directory, manifest));
    TRY(check_first(incoming->directory, manifest));
    if (ends_sealed)
        return add_newest(incoming, last->name, newest);
    snprintf(newest, SEGMENT_NAME_MAX, "%s", manifest_segment_name(last));
    return open_newest(incoming, last->name);
}

enum err snapshot_stage_build(struct snapshot_receive *incoming, uint64_t generation,
                              char newest[SEGMENT_NAME_MAX])
{
    char path[PATH_BYTES_MAX];
    enum err err = prepare(incoming, newest);
    if (err == ERR_CORRUPT) {
        log_error("snapshot_does_not_fit", kv_u64("index", incoming->manifest.index));
        TRY(snapshot_receive_drop(incoming));
    }
    TRY(err);
    TRY(store_sync_directory(path_join(path, sizeof path, incoming->directory, "log")));
    TRY(store_sync_directory(incoming->directory));
    char *home = generation_home(incoming->data_dir, generation);
    int result = rename(incoming->directory, home);
    if (result != 0)
        log_error("generation_not_named", kv_text("path", home), kv_text("text", strerror(errno)));
    bytes_free(home);
    if (result != 0)
        return ERR_IO;
    TRY(snapshot_receive_drop(incoming));
    return store_sync_directory(incoming->data_dir);
}

enum err snapshot_stage_check(const char *directory, const struct manifest *manifest,
                              const char **name)
{
    char path[PATH_BYTES_MAX];
    SCOPED(segment) segment = {0};
    const struct manifest_file *last = &manifest->files[manifest->count - 1];
    if (manifest_segment_name(last) == NULL)
        last--; /* an .index */
    *name = manifest->files[0].name;
    TRY(check_state(directory, manifest));
    TRY(state_check_file(path_join(path, sizeof path, directory, "state.db")));
    *name = manifest->files[1].name;
    TRY(check_first(directory, manifest));
    *name = last->name;
    TRY(segment_open_sealed(&segment, path_join(path, sizeof path, directory, last->name)));
    TRY(check_last(&segment, manifest));
    *name = NULL;
    return ERR_NONE;
}
