#include "storage/index/segment_set.h"

#include "common/log.h"
#include "common/text.h"
#include "storage/file/disk_space.h"
#include "storage/file/file_path.h"

#include <assert.h>

static void free_index(struct segment_index **index)
{
    if (*index != NULL)
        segment_index_close(*index);
    bytes_free(*index), *index = NULL;
}

static void close_index(struct segment_handle *handle)
{
    if (handle->index_reader != NULL)
        index_reader_close(handle->index_reader);
    bytes_free(handle->index_reader);
    handle->index_reader = NULL;
}

static void free_handle(struct segment_handle *handle)
{
    segment_set_release(handle);
    segment_free(handle->writer);
    free_index(&handle->index);
    index_summary_close(&handle->summary);
    bytes_free(handle->path);
    bytes_free(handle);
}

/* Compares file names only: they are never used twice, and the directory may be written in two
 * ways. */
static bool same_file(const char *a, const char *b)
{
    return strcmp(file_path_name(a), file_path_name(b)) == 0;
}

static struct segment_handle *append_handle(struct segment_set *segments, const char *path,
                                            uint64_t first)
{
    if (segments->count == segments->capacity) {
        segments->capacity = segments->capacity ? segments->capacity * 2 : 16;
        segments->handles =
            bytes_resize(segments->handles, segments->capacity, sizeof(struct segment_handle *));
    }
    struct segment_handle *handle = bytes_zeroed(1, sizeof *handle);
    handle->path = string_copy(path);
    handle->first = first;
    handle->last = UINT64_MAX;
    segments->handles[segments->count++] = handle;
    return handle;
}

/* Reads the summary of a segment that should have an .index file. */
static enum err open_summary(struct segment_handle *handle, const struct recovered_segment *found)
{
    enum err err = index_summary_read(handle->path, &handle->summary);
    if (err == ERR_NONE && handle->summary.first_index == found->first &&
        handle->summary.last_index == found->last) {
        handle->indexed = true;
        if (handle->summary.times_damaged) /* the scrub finds it, and the file is written anew */
            log_warn("index_times_damaged", kv_text("path", handle->path));
        return ERR_NONE;
    }
    index_summary_close(&handle->summary);
    /* The file helps to rebuild the index, and stays until the sealer replaces it. A corrupt name
     * in its schema shows as ERR_IO. */
    if (err == ERR_VERSION || err == ERR_NOMEM)
        return err;
    log_warn("index_dropped", kv_text("segment", handle->path), kv_err(err));
    return ERR_NONE;
}

/* Of the segments with an open reader (or .index file), the one that was used longest ago; NULL if
 * fewer than `max` are open. */
static struct segment_handle *least_recently_used(struct segment_set *segments, uint32_t max,
                                                  bool readers)
{
    struct segment_handle *oldest = NULL;
    uint32_t open = 0;
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        struct segment_handle *handle = segments->handles[slot];
        if (readers ? handle->reader == NULL : handle->index_reader == NULL)
            continue;
        open++;
        if (oldest == NULL || (readers ? handle->reader_used < oldest->reader_used
                                       : handle->index_used < oldest->index_used))
            oldest = handle;
    }
    return open < max ? NULL : oldest;
}

static enum err open_reader(struct segment_set *segments, struct segment_handle *handle)
{
    if (handle->reader == NULL) {
        struct segment_handle *old = least_recently_used(segments, SEGMENT_SET_READERS_MAX, true);
        if (old != NULL)
            segment_set_close_reader(old);
        struct segment *reader = bytes_zeroed(1, sizeof *reader);
        enum err err = handle->sealed ? segment_open_sealed(reader, handle->path)
                                      : segment_open_reader(reader, handle->path);
        handle->reader = reader;
        if (err != ERR_NONE)
            segment_set_close_reader(handle);
        TRY(err);
    }
    handle->reader_used = ++segments->lru_clock;
    return handle->reader->first == 0 ? segment_refresh(handle->reader) : ERR_NONE;
}

static enum err open_index(struct segment_set *segments, struct segment_handle *handle)
{
    struct segment_handle *old = least_recently_used(segments, SEGMENT_SET_INDEXES_MAX, false);
    if (old != NULL)
        close_index(old);
    handle->index_reader = bytes_zeroed(1, sizeof *handle->index_reader);
    enum err err = index_reader_open(handle->index_reader, handle->path, &handle->summary);
    if (err != ERR_NONE)
        close_index(handle);
    return err;
}

enum err segment_set_open(struct segment_set *segments, const struct recovered *found)
{
    segments->first_id = 1;
    for (uint32_t i = 0; i < found->segment_count; i++) {
        const struct recovered_segment *segment = &found->segments[i];
        uint64_t first = segment->first ? segment->first : found->last_index + 1;
        struct segment_handle *handle = append_handle(segments, segment->path, first);
        handle->sealed = segment->sealed;
        handle->damaged = segment->damaged;
        if (i + 1 < found->segment_count)
            handle->last = segment->last;
        if (segment->sealed && segment->indexed)
            TRY(open_summary(handle, segment));
    }
    return ERR_NONE;
}

void segment_set_close(struct segment_set *segments)
{
    assert(!index_job_is_running(&segments->job));
    for (uint32_t slot = 0; slot < segments->count; slot++)
        free_handle(segments->handles[slot]);
    bytes_free(segments->handles);
    *segments = (struct segment_set){0};
}

void segment_set_add(struct segment_set *segments, const char *path, uint64_t first)
{
    struct segment_handle *newest = segments->count ? segments->handles[segments->count - 1] : NULL;
    if (newest != NULL && same_file(newest->path, path))
        return;
    if (newest != NULL)
        newest->last = first - 1;
    append_handle(segments, path, first);
}

void segment_set_remove(struct segment_set *segments, const char *path)
{
    while (segments->count > 0) {
        struct segment_handle *newest = segments->handles[segments->count - 1];
        bool is_it = same_file(newest->path, path);
        if (!is_it && newest->first <= segments->applied)
            return;
        assert(!index_job_is_running(&segments->job) || segments->job.handle != newest);
        free_handle(newest);
        segments->count--;
        if (segments->count > 0)
            segments->handles[segments->count - 1]->last = UINT64_MAX;
        if (is_it)
            return;
    }
}

enum err segment_set_cut(struct segment_set *segments, uint64_t first_id,
                         const uint8_t cut_hash[HASH_SIZE])
{
    uint8_t hash[HASH_SIZE];
    if (first_id == segments->first_id)
        return ERR_NONE;
    enum err err = segment_set_hash(segments, first_id - 1, hash);
    if (err == ERR_CORRUPT) /* the index is damaged, so the hash is not known */
        log_warn("cut_not_verified", kv_u64("first_id", first_id));
    else if (err != ERR_NONE)
        return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    else if (memcmp(hash, cut_hash, HASH_SIZE) != 0)
        return ERR_CORRUPT;
    if (first_id < segments->first_id)
        return ERR_CORRUPT;
    segments->first_id = first_id;
    memcpy(segments->cut_hash, cut_hash, HASH_SIZE);
    return ERR_NONE;
}

void segment_set_remove_oldest(struct segment_set *segments)
{
    assert(segments->count > 1);
    segments->dropped++;
    free_handle(segments->handles[0]);
    segments->count--;
    memmove(segments->handles, segments->handles + 1, segments->count * sizeof *segments->handles);
}

/* Position in `handles` of the segment that holds a log index; segments->count: none does. */
static uint32_t segment_set_slot(const struct segment_set *segments, uint64_t index)
{
    uint32_t low = 0, high = segments->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (segments->handles[middle]->last < index)
            low = middle + 1;
        else
            high = middle;
    }
    bool found = low < segments->count && segments->handles[low]->first <= index;
    return found ? low : segments->count;
}

struct segment_handle *segment_set_find(struct segment_set *segments, uint64_t index)
{
    uint32_t slot = segment_set_slot(segments, index);
    return slot < segments->count ? segments->handles[slot] : NULL;
}

void segment_set_ids(const struct segment_set *segments, const struct segment_handle *handle,
                     uint64_t *first, uint64_t *next)
{
    *first = *next = segments->last_id + 1; /* if nothing was applied in it */
    if (handle->indexed) {
        *first = handle->summary.first_id;
        *next = handle->summary.next_id;
    } else if (handle->index != NULL) {
        *first = handle->index->first_id;
        *next = handle->index->next_id;
    }
    if (*first > segments->last_id + 1)
        *first = segments->last_id + 1;
    if (*next > segments->last_id + 1)
        *next = segments->last_id + 1;
}

uint32_t segment_set_slot_of_id(const struct segment_set *segments, uint64_t id)
{
    uint32_t low = 0, high = segments->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        uint64_t first, next;
        segment_set_ids(segments, segments->handles[middle], &first, &next);
        if (next <= id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct segment_handle *segment_set_find_id(struct segment_set *segments, uint64_t id)
{
    uint32_t slot = segment_set_slot_of_id(segments, id);
    if (slot >= segments->count)
        return NULL;
    uint64_t first, next;
    segment_set_ids(segments, segments->handles[slot], &first, &next);
    return first <= id && id < next ? segments->handles[slot] : NULL;
}

struct span segment_set_times(const struct segment_handle *handle, uint64_t *first_id)
{
    if (!handle->indexed && handle->index == NULL)
        return SPAN(NULL, 0);
    *first_id = handle->indexed ? handle->summary.first_id : handle->index->first_id;
    return bytes_span(handle->indexed ? &handle->summary.times : &handle->index->times);
}

enum err segment_set_lookup(struct segment_set *segments, struct segment_handle *handle,
                            struct index_lookup *lookup)
{
    *lookup = (struct index_lookup){0};
    if (handle->indexed) {
        if (handle->index_reader == NULL)
            TRY(open_index(segments, handle));
        handle->index_used = ++segments->lru_clock;
        lookup->file = handle->index_reader;
    } else {
        lookup->memory = segment_set_memory_index(segments, handle);
    }
    return ERR_NONE;
}

enum err segment_set_read(struct segment_set *segments, uint64_t from, uint64_t to,
                          size_t bytes_max, struct bytes *out)
{
    if (segments->count > 0 && from < segments->handles[0]->first)
        return ERR_TRUNCATED;
    struct segment_handle *handle = segment_set_find(segments, from);
    if (handle == NULL)
        return ERR_NOT_FOUND;
    TRY(open_reader(segments, handle));
    uint64_t last, end = to < handle->last ? to : handle->last;
    return segment_read(handle->reader, from, end, bytes_max, out, &last);
}

enum err segment_set_base(struct segment_set *segments, struct segment_handle *handle,
                          struct segment_base *base)
{
    TRY(open_reader(segments, handle));
    return segment_read_base(handle->reader, base);
}

enum err segment_set_hash(struct segment_set *segments, uint64_t id, uint8_t hash[HASH_SIZE])
{
    struct index_lookup lookup;
    memcpy(hash, segments->cut_hash, HASH_SIZE); /* zeros at 0 */
    if (id + 1 == segments->first_id)
        return ERR_NONE;
    struct segment_handle *handle = segment_set_find_id(segments, id);
    if (handle == NULL)
        return ERR_NOT_FOUND;
    TRY(segment_set_lookup(segments, handle, &lookup));
    return index_lookup_hash(&lookup, id, hash);
}

void segment_set_close_reader(struct segment_handle *handle)
{
    segment_free(handle->reader);
    handle->reader = NULL;
}

void segment_set_release(struct segment_handle *handle)
{
    segment_set_close_reader(handle);
    close_index(handle);
    bytes_close(&handle->held);
}

bool segment_set_take_writer(struct segment_set *segments, struct segment *segment)
{
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        struct segment_handle *handle = segments->handles[slot];
        if (same_file(handle->path, segment->store.path) && handle->writer == NULL) {
            handle->writer = segment;
            return true;
        }
    }
    return false;
}

/* The size of an indexed segment is cached, because it never changes. */
uint64_t segment_set_bytes_of(struct segment_handle *handle)
{
    if (handle->bytes != 0)
        return handle->bytes;
    uint64_t bytes = disk_space_of_file(handle->path, "") +
                     disk_space_of_file(handle->path, "-wal") +
                     disk_space_of_file(handle->path, ".index");
    if (handle->indexed)
        handle->bytes = bytes;
    return bytes;
}

uint64_t segment_set_bytes(struct segment_set *segments)
{
    uint64_t bytes = 0;
    for (uint32_t slot = 0; slot < segments->count; slot++)
        bytes += segment_set_bytes_of(segments->handles[slot]);
    return bytes;
}

struct segment_handle *segment_set_first_unindexed(struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        if (!segments->handles[slot]->indexed)
            return segments->handles[slot];
    }
    return NULL;
}

uint32_t segment_set_count_unindexed(struct segment_set *segments)
{
    uint32_t count = 0;
    for (uint32_t slot = segments->count; slot > 0 && !segments->handles[slot - 1]->indexed; slot--)
        count += segment_set_is_complete(segments, segments->handles[slot - 1]);
    return count;
}

bool segment_set_is_complete(const struct segment_set *segments,
                             const struct segment_handle *handle)
{
    return handle->last != UINT64_MAX && handle->last <= segments->applied;
}

void segment_set_mark_indexed(struct segment_handle *handle, struct segment_index *unused)
{
    handle->indexed = true;
    *unused = *handle->index;
    bytes_free(handle->index), handle->index = NULL;
}

void segment_set_drop_memory_indexes(struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++)
        free_index(&segments->handles[slot]->index);
}

struct segment_index *segment_set_memory_index(struct segment_set *segments,
                                               struct segment_handle *handle)
{
    assert(!handle->indexed);
    if (handle->index == NULL) {
        handle->index = bytes_zeroed(1, sizeof *handle->index);
        segment_index_open(handle->index, segments->last_id + 1, segments->last_hash);
    }
    return handle->index;
}

/* ---- growth ---------------------------------------------------------------------------------- */

/* Applied changes are added to the indexes in memory. */

/* Creates the missing indexes of all segments up to `slot`, while last_id is still the change
 * before them: a segment may have no change at all. */
static void begin_indexes(struct segment_set *segments, uint32_t slot)
{
    for (uint32_t i = slot + 1; i-- > 0;) {
        struct segment_handle *handle = segments->handles[i];
        if (handle->indexed || handle->index != NULL)
            return;
        segment_set_memory_index(segments, handle);
    }
}

enum err segment_set_begin_changes(struct segment_set *segments, const struct effect *effect,
                                   struct segment_index **index)
{
    uint32_t slot = segment_set_slot(segments, effect->index);
    if (slot == segments->count || effect->first_id != segments->last_id + 1)
        return ERR_CORRUPT;
    begin_indexes(segments, slot);
    struct segment_handle *handle = segments->handles[slot];
    *index = handle->indexed ? NULL : segment_set_memory_index(segments, handle);
    if (*index == NULL)
        return ERR_NONE;
    if ((*index)->next_id != effect->first_id)
        return ERR_CORRUPT;
    segment_index_add_run(*index, effect->index);
    return ERR_NONE;
}

void segment_set_add_change(struct segment_set *segments, struct segment_index *index,
                            const struct effect_changes *changes)
{
    if (index != NULL)
        segment_index_add_tagged_change(index, changes);
    segments->last_id = changes->id;
    memcpy(segments->last_hash, changes->link.hash, HASH_SIZE);
}

enum err segment_set_add_changes(struct segment_set *segments, const struct effect *effect)
{
    struct segment_index *index;
    struct effect_changes changes;
    TRY(segment_set_begin_changes(segments, effect, &index));
    effect_changes_begin(&changes, effect);
    while (effect_changes_next(&changes))
        segment_set_add_change(segments, index, &changes);
    return effect_changes_end(&changes);
}

void segment_set_advance(struct segment_set *segments, uint64_t index)
{
    uint32_t slot = segment_set_slot(segments, index);
    if (slot < segments->count)
        begin_indexes(segments, slot);
    segments->applied = index;
}
