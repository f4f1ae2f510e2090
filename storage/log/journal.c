#include "storage/log/journal.h"

#include "common/log.h"
#include "storage/file/file_path.h"
#include "storage/log/work_item.h"

#include <assert.h>
#include <unistd.h>

/* ---- new segments ---------------------------------------------------------------------------- */

/* How the series of segment files grows and shrinks.
 *
 * The order of naming, removing and syncing files keeps the log free of gaps at any crash point
 * (I6). */

/* Tells the state thread about a file. Takes `segment`, which is for WORK_SEAL only. */
static void journal_report_file(struct journal *journal, enum work_kind kind, const char *path,
                                uint64_t first, struct segment *segment)
{
    if (journal->state_queue == NULL) {
        segment_free(segment);
        return;
    }
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = kind;
    item->first = first;
    item->segment = segment;
    item->path = string_copy(path);
    queue_push_now(journal->state_queue, item, sizeof *item);
}

static const char *name_of(const struct segment *segment)
{
    return file_path_name(segment->store.path);
}

static uint64_t end_index(const struct journal *journal)
{
    for (uint32_t i = journal->writer_count; i > 0; i--)
        if (journal->writers[i - 1]->first != 0)
            return journal->writers[i - 1]->last;
    return journal->base_index;
}

/* Reads the end of the log again after a truncation. */
static enum err reload_end(struct journal *journal)
{
    journal->last_index = end_index(journal);
    return journal_look_up(journal, journal->last_index, &journal->last_term, journal->last_hash);
}

static enum err remove_file(struct journal *journal, struct segment *segment)
{
    char *path = segment_dir_join(journal->dir, name_of(segment));
    journal_report_file(journal, WORK_GONE, path, segment->first, NULL);
    segment_free(segment);
    log_info("segment_removed", kv_text("file", path));
    enum err err = segment_remove(path);
    bytes_free(path);
    return err;
}

/* Removes the files after that of `writer`. The ballot names the remaining one first, then the
 * newest file goes first, so that the log has no gap at any crash point. */
static enum err remove_files_after(struct journal *journal, uint32_t writer)
{
    if (writer + 1 == journal->writer_count)
        return ERR_NONE;
    TRY(ballot_set_newest(journal->ballot, name_of(journal->writers[writer])));
    while (journal->writer_count > writer + 1)
        TRY(remove_file(journal, journal->writers[--journal->writer_count]));
    TRY(store_sync_directory(journal->dir->path));
    return reload_end(journal);
}

/* Lowers the mark durably, before entries that it covers are removed. */
static enum err lower_high_water(struct journal *journal, uint64_t from)
{
    uint8_t hash[HASH_SIZE];
    struct high_water mark = {.index = from - 1};
    if (journal->high_water.index < from)
        return ERR_NONE;
    TRY(journal_look_up(journal, mark.index, &mark.term, hash));
    TRY(high_water_write(journal->data_dir, &mark));
    journal->high_water = mark;
    return ERR_NONE;
}

/* Creates the file after the newest one as journal->spare, which must be NULL. It is not in use
 * yet. */
static enum err journal_create_spare(struct journal *journal)
{
    char name[SEGMENT_NAME_MAX];
    assert(journal->spare == NULL);
    segment_dir_new_name(journal_newest(journal)->number + 1, name);
    char *path = segment_dir_join(journal->dir, name);
    struct segment *segment = bytes_zeroed(1, sizeof *segment);
    enum err err = journal->allows_large_pages
                       ? segment_open_after(segment, path, journal_newest(journal))
                       : segment_open(segment, path);
    if (err == ERR_NONE) {
        journal->spare = segment;
    } else { /* the next attempt uses another name, so this file must not stay */
        segment_free(segment);
        (void)!segment_remove(path);
    }
    bytes_free(path);
    return err;
}

/* Starts the next file when the newest one is full. The ballot names it before an entry in it can
 * be acknowledged. */
static enum err journal_next_segment(struct journal *journal)
{
    if (journal->spare == NULL)
        TRY(journal_create_spare(journal));
    TRY(ballot_set_newest(journal->ballot, name_of(journal->spare)));
    journal->writers =
        bytes_resize(journal->writers, journal->writer_count + 1, sizeof journal->spare);
    journal->writers[journal->writer_count++] = journal->spare;
    journal->spare = NULL;
    log_info("segment_begun", kv_text("file", name_of(journal_newest(journal))),
             kv_u64("first", journal->last_index + 1));
    journal_report_file(journal, WORK_SEGMENT, journal_newest(journal)->store.path,
                        journal->last_index + 1, NULL);
    return ERR_NONE;
}

/* Prepares the truncation of the log before index `from`: lowers the high-water mark, makes the
 * segment with `from` the newest one, and removes later files; all durably. The caller then
 * truncates that segment.
 * ERR_BAD_REQUEST: `from` is applied. */
static enum err journal_truncate(struct journal *journal, uint64_t from)
{
    uint32_t writer = journal->writer_count;
    if (from <= journal->applied) {
        log_error("cut_below_applied_refused", kv_u64("from", from),
                  kv_u64("applied", journal->applied));
        return ERR_BAD_REQUEST;
    }
    while (writer > 0 &&
           (journal->writers[writer - 1]->first == 0 || journal->writers[writer - 1]->first > from))
        writer--;
    if (writer == 0)
        return ERR_BAD_REQUEST;
    log_info("log_cut", kv_u64("from", from), kv_u64("last", journal->last_index));
    if (journal->truncated_from != NULL &&
        (*journal->truncated_from == 0 || from < *journal->truncated_from))
        *journal->truncated_from = from;
    TRY(lower_high_water(journal, from));
    return remove_files_after(journal, writer - 1);
}

/* ---- one transaction ----------------------------------------------------------------------- */

static bool follows(struct span record, struct span prev_hash, const uint8_t hash[HASH_SIZE])
{
    return prev_hash.size > 0 ? span_equal(prev_hash, SPAN(hash, HASH_SIZE))
                              : entry_follows(record, hash);
}

/* Skips records that exist already in the same term. */
static enum err skip_known(struct journal *journal, struct span *records)
{
    struct span rest = *records, record;
    while (rest.size > 0 && entry_index_of(rest) <= journal->last_index) {
        uint64_t term;
        uint8_t hash[HASH_SIZE];
        TRY(journal_look_up(journal, entry_index_of(rest), &term, hash));
        if (term != entry_term_of(rest) || !entry_next(&rest, &record))
            return ERR_NONE;
        *records = rest;
    }
    return ERR_NONE;
}

/* Takes the next records that fit into the segment and the transaction; *bytes, the size of the
 * transaction so far, grows. */
static uint32_t collect(const struct segment *segment, struct span *rest, uint32_t rows,
                        struct span batch[SEGMENT_BATCH], size_t *bytes)
{
    size_t before = *bytes;
    uint32_t count = 0;
    while (count < SEGMENT_BATCH && count < rows && *bytes < JOURNAL_BYTES_MAX &&
           !segment_is_full_with(segment, count, *bytes - before) &&
           (count == 0 || !segment_ends_after(batch[count - 1])) && entry_next(rest, &batch[count]))
        *bytes += batch[count++].size;
    return count;
}

static enum err insert_batch(struct segment *segment, const struct span *batch, uint32_t count)
{
    if (count == SEGMENT_BATCH)
        return segment_append_batch(segment, batch);
    for (uint32_t i = 0; i < count; i++)
        TRY(segment_append(segment, batch[i]));
    return ERR_NONE;
}

static enum err insert_rows(struct segment *segment, struct span *rest, struct span *last)
{
    struct span batch[SEGMENT_BATCH];
    size_t bytes = 0;
    uint32_t rows = 0, count;
    while ((count = collect(segment, rest, JOURNAL_ROWS_MAX - rows, batch, &bytes)) > 0) {
        TRY(insert_batch(segment, batch, count));
        *last = batch[count - 1];
        rows += count;
    }
    return ERR_NONE;
}

static enum err write_inside(struct journal *journal, struct segment *segment,
                             uint64_t truncate_from, struct span *rest, struct span *last)
{
    if (truncate_from != 0)
        TRY(segment_truncate(segment, truncate_from));
    else if (segment->first == 0)
        TRY(journal_write_base(journal, journal->last_index, segment));
    return insert_rows(segment, rest, last);
}

static enum err commit_part(struct journal *journal, uint64_t truncate_from, struct span *rest)
{
    struct segment *segment = journal_newest(journal);
    struct span last = {0};
    TRY(store_begin(&segment->store));
    enum err err = write_inside(journal, segment, truncate_from, rest, &last);
    if (err == ERR_NONE)
        err = store_commit(&segment->store);
    if (segment->store.outcome_unknown)
        return err;
    if (err != ERR_NONE) {
        store_rollback(&segment->store);
        TRY(segment_reload(segment));
        return err;
    }
    assert(last.size > 0);
    journal->last_index = entry_index_of(last);
    journal->last_term = entry_term_of(last);
    memcpy(journal->last_hash, entry_hash_of(last), HASH_SIZE);
    return ERR_NONE;
}

static enum err write_part(struct journal *journal, struct span *rest)
{
    uint64_t first = entry_index_of(*rest), truncate_from = 0;
    if (first > journal->last_index + 1)
        return ERR_GAP;
    if (first <= journal->last_index) {
        TRY(journal_truncate(journal, first));
        truncate_from = first;
    }
    /* a segment that is truncated to its very start is filled again */
    bool stays_in_segment = truncate_from != 0 && truncate_from <= journal_newest(journal)->last;
    if (!stays_in_segment && segment_is_full(journal_newest(journal)))
        TRY(journal_next_segment(journal));
    return commit_part(journal, stays_in_segment ? truncate_from : 0, rest);
}

/* ---- hand-over to the state thread --------------------------------------------------------- */

static enum err hand_over_first(struct journal *journal)
{
    struct segment *oldest = journal->writers[0];
    uint64_t term;
    uint8_t hash[HASH_SIZE];
    TRY(segment_prepend_configs(oldest, &journal->old_configs));
    TRY(journal_look_up(journal, oldest->last, &term, hash));
    journal->base_index = oldest->last;
    journal->base_term = term;
    memcpy(journal->base_hash, hash, HASH_SIZE);
    journal->writer_count--;
    memmove(journal->writers, journal->writers + 1,
            journal->writer_count * sizeof *journal->writers);
    journal_report_file(journal, WORK_SEAL, oldest->store.path, oldest->first, oldest);
    return ERR_NONE;
}

/* ---- high-water mark ----------------------------------------------------------------------- */

/* Creates a missing file durably, so that later updates are a single write. */
static enum err open_high_water(struct journal *journal)
{
    enum err err = high_water_open(journal->data_dir, &journal->high_water_fd);
    if (err != ERR_NOT_FOUND)
        return err;
    TRY(high_water_write(journal->data_dir, &journal->high_water));
    return high_water_open(journal->data_dir, &journal->high_water_fd);
}

/* ---- public: writing ------------------------------------------------------------------------- */

void journal_open(struct journal *journal, struct recovery *recovery, struct queue *state_queue)
{
    assert(journal->writers == NULL);
    assert(recovery->writer_count > 0);
    *journal = (struct journal){.data_dir = recovery->data_dir,
                                .dir = &recovery->dir,
                                .ballot = &recovery->ballot,
                                .state_queue = state_queue,
                                .writers = recovery->writers,
                                .writer_count = recovery->writer_count,
                                .last_index = recovery->found.last_index,
                                .last_term = recovery->last_term,
                                .base_index = recovery->base_index,
                                .base_term = recovery->base_term,
                                .applied = recovery->found.applied_index,
                                .high_water = recovery->high_water,
                                .old_configs = recovery->old_configs};
    memcpy(journal->last_hash, recovery->last_hash, HASH_SIZE);
    memcpy(journal->base_hash, recovery->base_hash, HASH_SIZE);
    recovery->writers = NULL;
    recovery->writer_count = 0;
    recovery->old_configs = (struct bytes){0};
}

void journal_close(struct journal *journal)
{
    for (uint32_t i = 0; i < journal->writer_count; i++)
        segment_free(journal->writers[i]);
    bytes_free(journal->writers);
    segment_free(journal->spare);
    if (journal->high_water_fd > 0)
        close(journal->high_water_fd);
    bytes_close(&journal->old_configs);
    *journal = (struct journal){0};
}

enum err journal_check(struct span records, struct span prev_hash, uint64_t first,
                       uint64_t term_max, uint8_t hash[HASH_SIZE], uint64_t *last)
{
    struct span rest = records, record;
    *last = first - 1;
    while (entry_next(&rest, &record)) {
        if (entry_index_of(record) != *last + 1)
            return ERR_GAP;
        if (entry_term_of(record) > term_max)
            return ERR_BAD_REQUEST;
        if (!entry_is_intact(record))
            return ERR_CORRUPT;
        if (record.data == records.data && !follows(record, prev_hash, hash))
            return ERR_CORRUPT;
        memcpy(hash, entry_hash_of(record), HASH_SIZE);
        (*last)++;
    }
    return rest.size == 0 && *last >= first ? ERR_NONE : ERR_BAD_MESSAGE;
}

enum err journal_write(struct journal *journal, struct span records, size_t *taken, uint64_t *first)
{
    struct span rest = records;
    *taken = 0;
    *first = 0;
    TRY(skip_known(journal, &rest));
    if (rest.size > 0) {
        uint64_t from = entry_index_of(rest);
        TRY(write_part(journal, &rest));
        *first = from;
    }
    *taken = records.size - rest.size;
    return ERR_NONE;
}

/* The size depends on the file's name, which is random, so that the nodes of a cluster do not all
 * pause after the same entry. */
enum err journal_checkpoint(struct journal *journal)
{
    enum { WAL_BYTES_MIN = 3 << 20, WAL_BYTES_SPREAD = 2 << 20 };
    struct segment *segment = journal_newest(journal);
    uint32_t spread = hash_crc32c(0, SPAN_TEXT(name_of(segment))) % WAL_BYTES_SPREAD;
    return store_checkpoint_early(&segment->store, WAL_BYTES_MIN + spread);
}

enum err journal_hand_over(struct journal *journal, uint64_t index)
{
    if (index > journal->applied)
        journal->applied = index;
    while (journal->writer_count > 1 && journal_newest(journal)->first != 0 &&
           journal->writers[0]->last <= journal->applied)
        TRY(hand_over_first(journal));
    return ERR_NONE;
}

enum err journal_prepare(struct journal *journal)
{
    const struct segment *segment = journal_newest(journal);
    bool half_full =
        segment->bytes > SEGMENT_BYTES_MAX / 2 ||
        (segment->first != 0 && segment->last - segment->first > SEGMENT_ENTRIES_MAX / 2);
    return half_full && journal->spare == NULL ? journal_create_spare(journal) : ERR_NONE;
}

enum err journal_tick(struct journal *journal, bool has_space)
{
    if (has_space)
        TRY(journal_prepare(journal));
    return journal_hand_over(journal, 0);
}

enum err journal_write_high_water(struct journal *journal)
{
    struct high_water mark = {journal->last_index, journal->last_term};
    if (mark.index == journal->high_water.index && mark.term == journal->high_water.term)
        return ERR_NONE;
    enum err err = journal->high_water_fd == 0 ? open_high_water(journal) : ERR_NONE;
    if (err == ERR_NONE)
        err = high_water_update(journal->high_water_fd, &mark);
    if (err == ERR_NOSPACE)
        return ERR_NONE; /* it moves when there is space again */
    TRY(err);
    journal->high_water = mark;
    journal->high_water_moved = true;
    return ERR_NONE;
}

enum err journal_sync_high_water(struct journal *journal)
{
    TRY(journal_write_high_water(journal));
    if (!journal->high_water_moved)
        return ERR_NONE;
    TRY(high_water_sync(journal->high_water_fd));
    journal->high_water_moved = false;
    return ERR_NONE;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Second file of journal.h: reading. */

enum { RECORD_BYTES = ENTRY_SIZE_MAX, TAIL_ROWS_MAX = 8192 };

/* The writer whose segment has `index`; NULL: none. */
static struct segment *find_writer(const struct journal *journal, uint64_t index)
{
    for (uint32_t i = journal->writer_count; i > 0; i--) {
        struct segment *segment = journal->writers[i - 1];
        if (segment->first != 0 && index >= segment->first && index <= segment->last)
            return segment;
    }
    return NULL;
}

static enum err read_record(struct journal *journal, uint64_t index, struct bytes *record)
{
    struct segment *segment = find_writer(journal, index);
    uint64_t last;
    if (segment == NULL)
        return index > journal->last_index ? ERR_GAP : ERR_TRUNCATED;
    return segment_read(segment, index, index, RECORD_BYTES, record, &last);
}

/* Appends the newest configurations up to `index`, newest first: those of the writers, then those
 * of segments that were handed over. */
static enum err newest_configs(struct journal *journal, uint64_t index, struct bytes *out,
                               uint32_t *count)
{
    *count = 0;
    for (uint32_t i = journal->writer_count; i > 0 && *count < SEGMENT_CONFIGS_MAX; i--) {
        uint32_t here;
        TRY(segment_configs(journal->writers[i - 1], index, SEGMENT_CONFIGS_MAX - *count, out,
                            &here));
        *count += here;
    }
    struct span rest = bytes_span(&journal->old_configs), record;
    for (; *count < SEGMENT_CONFIGS_MAX && entry_next(&rest, &record); ++*count)
        bytes_append_span(out, record);
    return ERR_NONE;
}

/* ---- public: reading ------------------------------------------------------------------------- */

enum err journal_look_up(struct journal *journal, uint64_t index, uint64_t *term,
                         uint8_t hash[HASH_SIZE])
{
    SCOPED(bytes) record = {0};
    if (index == journal->base_index) {
        *term = journal->base_term;
        memcpy(hash, journal->base_hash, HASH_SIZE);
        return ERR_NONE;
    }
    TRY(read_record(journal, index, &record));
    *term = entry_term_of(bytes_span(&record));
    memcpy(hash, entry_hash_of(bytes_span(&record)), HASH_SIZE);
    return ERR_NONE;
}

enum err journal_write_base(struct journal *journal, uint64_t index, struct segment *segment)
{
    SCOPED(segment_base) base = {.index = index};
    uint32_t count;
    TRY(journal_look_up(journal, index, &base.term, base.hash));
    TRY(newest_configs(journal, index, &base.configs, &count));
    return segment_write_base(segment, &base);
}

enum err journal_read(struct journal *journal, uint64_t from, size_t bytes_max, struct bytes *out)
{
    struct segment *segment = find_writer(journal, from);
    uint64_t last;
    if (segment == NULL)
        return from > journal->last_index ? ERR_GAP : ERR_TRUNCATED;
    return segment_read(segment, from, segment->last, bytes_max, out, &last);
}

enum err journal_hash_at(struct journal *journal, uint64_t index, uint8_t hash[HASH_SIZE])
{
    uint64_t term;
    if (index > journal->last_index)
        return ERR_GAP;
    if (index != journal->last_index)
        return journal_look_up(journal, index, &term, hash);
    memcpy(hash, journal->last_hash, HASH_SIZE);
    return ERR_NONE;
}

/* Doubles the number of rows as long as they fit, so that little more is read than is returned. */
enum err journal_tail(struct journal *journal, size_t bytes_max, struct bytes *out)
{
    struct segment *segment = find_writer(journal, journal->last_index);
    SCOPED(bytes) fits = {0};
    if (segment == NULL)
        return ERR_NONE;
    uint64_t available = segment->last - segment->first + 1, last;
    for (uint64_t rows = 1; rows <= TAIL_ROWS_MAX; rows *= 2) {
        SCOPED(bytes) records = {0};
        uint64_t from = segment->last + 1 - (rows < available ? rows : available);
        TRY(segment_read(segment, from, segment->last, bytes_max, &records, &last));
        if (last != segment->last)
            break;
        bytes_assign(&fits, bytes_span(&records));
        if (rows >= available || fits.size > bytes_max / 2)
            break;
    }
    bytes_append_span(out, bytes_span(&fits));
    return ERR_NONE;
}

enum err journal_configs(struct journal *journal, struct bytes *out)
{
    SCOPED(bytes) found = {0};
    struct span records[SEGMENT_CONFIGS_MAX];
    uint32_t total, count = 0;
    TRY(newest_configs(journal, UINT64_MAX, &found, &total));
    struct span rest = bytes_span(&found);
    while (count < total && entry_next(&rest, &records[count]))
        count++;
    while (count > 0)
        bytes_append_span(out, records[--count]);
    return ERR_NONE;
}
