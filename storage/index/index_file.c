#include "storage/index/index_file.h"

#include "common/log.h"
#include "common/worker.h"
#include "storage/file/columns.h"
#include "storage/file/pragma.h"
#include "storage/file/store.h"
#include "storage/index/bloom.h"
#include "storage/index/segment_index.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- writing the tables ---------------------------------------------------------------------- */

/* Writes a segment_index as rows of an .index file.
 *
 * Blocks fit on a page, and tags are sorted by their bytes, so that a reader finds them by binary
 * search. Each row has its checksum (index_file_crc). */

static enum err write_block(struct store *store, sqlite3_stmt *add, uint64_t key,
                            struct span content)
{
    if (key / INDEX_FILE_HASH_BLOCK % YIELD_ROWS == 0)
        worker_yield();
    bind_u64(add, 1, key);
    bind_blob(add, 2, content);
    bind_u64(add, 3, index_file_crc(key, content, SPAN(NULL, 0)));
    return store_step(store, add, NULL);
}

/* Cuts an array into blocks. The key of a block is its offset in the array; only blocks of runs
 * have the id of their first run instead. */
static enum err write_blocks(struct store *store, const char *sql, struct span row)
{
    SCOPED_STATEMENT *add = NULL;
    TRY(store_prepare(store, sql, &add));
    for (size_t at = 0; at < row.size; at += INDEX_FILE_HASH_BLOCK) {
        size_t left = row.size - at;
        size_t size = left < INDEX_FILE_HASH_BLOCK ? left : INDEX_FILE_HASH_BLOCK;
        TRY(write_block(store, add, at, SPAN(row.data + at, size)));
    }
    return ERR_NONE;
}

static enum err write_runs(struct store *store, const struct segment_index *index)
{
    SCOPED_STATEMENT *add = NULL;
    TRY(store_prepare(store, "INSERT INTO runs VALUES(?1, ?2, ?3)", &add));
    for (uint32_t slot = 0; slot < index->run_count; slot += INDEX_FILE_RUNS_BLOCK) {
        uint32_t left = index->run_count - slot;
        size_t size =
            (left < INDEX_FILE_RUNS_BLOCK ? left : INDEX_FILE_RUNS_BLOCK) * sizeof *index->runs;
        TRY(write_block(store, add, index->runs[slot].id, SPAN(&index->runs[slot], size)));
    }
    return ERR_NONE;
}

static enum err write_tag(struct store *store, sqlite3_stmt *name, sqlite3_stmt *ids, uint64_t rank,
                          struct span tag, const struct segment_index_list *list)
{
    struct span offsets = SPAN(list->offsets, list->count * sizeof *list->offsets);
    bind_u64(name, 1, rank);
    bind_blob(name, 2, tag);
    bind_u64(name, 3, index_file_crc(rank, tag, SPAN(NULL, 0)));
    TRY(store_step(store, name, NULL));
    bind_u64(ids, 1, rank);
    bind_u64(ids, 2, list->previous);
    bind_blob(ids, 3, offsets);
    bind_u64(ids, 4, index_file_crc(rank, SPAN(&list->previous, sizeof list->previous), offsets));
    return store_step(store, ids, NULL);
}

/* Sorted by their bytes, for the binary search of a reader. */
static enum err write_sorted(struct store *store, const struct segment_index *index,
                             const uint32_t *order)
{
    SCOPED_STATEMENT *name = NULL, *ids = NULL;
    TRY(store_prepare(store, "INSERT INTO names VALUES(?1, ?2, ?3)", &name));
    TRY(store_prepare(store, "INSERT INTO tags VALUES(?1, ?2, ?3, ?4)", &ids));
    for (uint32_t rank = 0; rank < index->tags.count; rank++) {
        TRY(write_tag(store, name, ids, rank, string_table_text(&index->tags, order[rank]),
                      &index->lists[order[rank]]));
        if (rank % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

static enum err write_tags(struct store *store, const struct segment_index *index)
{
    uint32_t count = index->tags.count, *order = bytes_zeroed(count + 1, sizeof *order);
    for (uint32_t number = 0; number < count; number++)
        order[number] = number;
    string_table_sort(&index->tags, order, count);
    enum err err = write_sorted(store, index, order);
    bytes_free(order);
    return err;
}

/* Fills empty tables inside a transaction; yields the processor between rows. ERR_IO,
 * ERR_NOSPACE. */
static enum err index_file_write_tables(struct store *store, const struct segment_index *index)
{
    TRY(write_blocks(store, "INSERT INTO times VALUES(?1, ?2, ?3)", bytes_span(&index->times)));
    TRY(write_runs(store, index));
    TRY(write_blocks(store, "INSERT INTO hashes VALUES(?1, ?2, ?3)", bytes_span(&index->hashes)));
    return write_tags(store, index);
}

/* ---- the file -------------------------------------------------------------------------------- */

static const char *const steps[] = {
    "CREATE TABLE summary(one INTEGER PRIMARY KEY CHECK(one = 1), content BLOB NOT NULL,"
    " bloom BLOB NOT NULL, crc INTEGER NOT NULL) STRICT;"
    "CREATE TABLE runs(first INTEGER PRIMARY KEY, content BLOB NOT NULL, crc INTEGER NOT NULL)"
    " STRICT;"
    "CREATE TABLE hashes(first INTEGER PRIMARY KEY, content BLOB NOT NULL, crc INTEGER NOT NULL)"
    " STRICT;"
    "CREATE TABLE tags(number INTEGER PRIMARY KEY, tag BLOB NOT NULL, previous INTEGER NOT NULL,"
    " ids BLOB NOT NULL, crc INTEGER NOT NULL) STRICT;",
    /* 2: smaller blocks, and sorted tags, so that a search reads few pages and checks each. The
     * sealer replaces files of version 1. */
    "DELETE FROM summary; DELETE FROM runs; DELETE FROM hashes; DROP TABLE tags;"
    "CREATE TABLE names(number INTEGER PRIMARY KEY, tag BLOB NOT NULL, crc INTEGER NOT NULL) "
    "STRICT;"
    "CREATE TABLE tags(number INTEGER PRIMARY KEY, previous INTEGER NOT NULL, ids BLOB NOT NULL,"
    " crc INTEGER NOT NULL) STRICT;",
    /* 3: a shorter digest of the segment file. The table `times` was added later without a new
     * version, so it may be missing; versions that do not know it read the others. */
    "CREATE TABLE times(first INTEGER PRIMARY KEY, content BLOB NOT NULL, crc INTEGER NOT NULL)"
    " STRICT;",
    NULL,
};

static const struct schema schema = {
    .name = "index",
    .application_id = SCHEMA_ID_INDEX,
    .version = 3,
    .oldest = 2,
    .steps = steps,
    .sync = SCHEMA_FULL,
    .no_wal = true,
    .page_size = 4096,
    .cache_kib = 1024,
    .checkpoint_pages = 0,
};

/* Four numbers, two hashes, a digest of either size, and one more number. */
enum {
    SUMMARY_HEAD = 4 * 8 + 2 * HASH_SIZE,
    SUMMARY_SIZE = SUMMARY_HEAD + DIGEST_SIZE + 8,
    SUMMARY_SIZE_MAX = SUMMARY_HEAD + DIGEST_SIZE_MAX + 8,
};

/* Writes segment_path + suffix to `path`. */
static enum err index_path(const char *segment_path, const char *suffix, char path[PATH_MAX])
{
    int size = snprintf(path, PATH_MAX, "%s%s", segment_path, suffix);
    return size > 0 && size < PATH_MAX ? ERR_NONE : ERR_CONFIG;
}

static enum err remove_file(const char *segment_path, const char *suffix)
{
    char path[PATH_MAX];
    TRY(index_path(segment_path, suffix, path));
    return unlink(path) == 0 || errno == ENOENT ? ERR_NONE : ERR_IO;
}

/* Removes what an earlier attempt left, also one before a restart: the disk may be full because of
 * it. */
static enum err remove_temporary(const char *segment_path)
{
    static const char *const names[] = {".index.tmp", ".index.tmp-wal", ".index.tmp-shm"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        TRY(remove_file(segment_path, names[i]));
    return ERR_NONE;
}

/* ---- writing the summary and the file -------------------------------------------------------- */

/* Returns the size. */
static size_t encode_summary(const struct index_summary *summary, uint8_t content[SUMMARY_SIZE_MAX])
{
    assert(summary->file.size > 0);
    save_u64(content, summary->first_index);
    save_u64(content + 8, summary->last_index);
    save_u64(content + 16, summary->first_id);
    save_u64(content + 24, summary->next_id);
    memcpy(content + 32, summary->first_hash, HASH_SIZE);
    memcpy(content + 32 + HASH_SIZE, summary->last_hash, HASH_SIZE);
    memcpy(content + SUMMARY_HEAD, summary->file.bytes, summary->file.size);
    save_u64(content + SUMMARY_HEAD + summary->file.size, summary->tag_count);
    return SUMMARY_HEAD + summary->file.size + 8;
}

static enum err write_summary(struct store *store, const struct index_summary *summary)
{
    uint8_t bytes[SUMMARY_SIZE_MAX];
    SCOPED_STATEMENT *add = NULL;
    struct span content = SPAN(bytes, encode_summary(summary, bytes));
    TRY(store_prepare(store, "INSERT INTO summary VALUES(1, ?1, ?2, ?3)", &add));
    bind_blob(add, 1, content);
    bind_blob(add, 2, bytes_span(&summary->bloom));
    bind_u64(add, 3, index_file_crc(1, content, bytes_span(&summary->bloom)));
    return store_step(store, add, NULL);
}

/* Adds the prefixes of a tag that a filter may contain: "a/" and "a/b/" of "a/b/c". Returns their
 * number; with NULL it only counts. */
static uint32_t add_prefixes(struct bytes *bloom, struct span tag)
{
    uint32_t count = 0;
    for (size_t size = 1; size <= tag.size; size++) {
        if (tag.data[size - 1] != '/')
            continue;
        count++;
        if (bloom != NULL)
            bloom_add(bloom, SPAN(tag.data, size));
    }
    return count;
}

static void fill_summary(struct index_summary *summary, const struct segment_index *index)
{
    uint32_t count = index->tags.count;
    summary->first_id = index->first_id;
    summary->next_id = index->next_id;
    summary->tag_count = index->tags.count;
    summary->times_damaged = false;
    bytes_assign(&summary->times, bytes_span(&index->times));
    memcpy(summary->first_hash, segment_index_hash(index, index->first_id - 1), HASH_SIZE);
    memcpy(summary->last_hash, segment_index_hash(index, index->next_id - 1), HASH_SIZE);
    for (uint32_t number = 0; number < index->tags.count; number++)
        count += add_prefixes(NULL, string_table_text(&index->tags, number));
    bloom_begin(&summary->bloom, count);
    for (uint32_t number = 0; number < index->tags.count; number++) {
        bloom_add(&summary->bloom, string_table_text(&index->tags, number));
        add_prefixes(&summary->bloom, string_table_text(&index->tags, number));
    }
}

static enum err write_file(const char *path, const struct segment_index *index,
                           const struct index_summary *summary, struct key_summary *keys)
{
    SCOPED(store) store = {0};
    TRY(store_open(&store, path, &schema));
    TRY(store_set_spill(&store, schema.cache_kib));
    TRY(store_begin(&store));
    TRY(write_summary(&store, summary));
    TRY(index_file_write_tables(&store, index));
    if (!index->lacks_keys)
        TRY(key_section_write(&store, &index->keys, keys));
    TRY(store_commit_draft(&store));
    return store_seal(&store);
}

/* ---- reading --------------------------------------------------------------------------------- */

typedef enum err each_row(void *owner, sqlite3_stmt *row);

static enum err for_each_row(struct store *store, const char *sql, each_row *each, void *owner)
{
    SCOPED_STATEMENT *rows = NULL;
    TRY(store_prepare(store, sql, &rows));
    for (;;) {
        bool row;
        TRY(store_step(store, rows, &row));
        if (!row)
            return ERR_NONE;
        TRY(each(owner, rows));
    }
}

static enum err read_summary_row(void *owner, sqlite3_stmt *row)
{
    struct index_summary *summary = owner;
    struct span content = column_blob(row, 0), bloom = column_blob(row, 1);
    uint32_t crc = (uint32_t)column_u64(row, 2);
    if (content.size < SUMMARY_SIZE || index_file_crc(1, content, bloom) != crc)
        return ERR_CORRUPT;
    size_t left = content.size - SUMMARY_HEAD - 8;
    if (!digest_set(&summary->file, SPAN(content.data + SUMMARY_HEAD, left)))
        return ERR_CORRUPT;
    summary->first_index = load_u64(content.data);
    summary->last_index = load_u64(content.data + 8);
    summary->first_id = load_u64(content.data + 16);
    summary->next_id = load_u64(content.data + 24);
    memcpy(summary->first_hash, content.data + 32, HASH_SIZE);
    memcpy(summary->last_hash, content.data + 32 + HASH_SIZE, HASH_SIZE);
    summary->tag_count = load_u64(content.data + SUMMARY_HEAD + left);
    bytes_append_span(&summary->bloom, bloom);
    return ERR_NONE;
}

static enum err read_block_row(void *owner, sqlite3_stmt *row)
{
    uint64_t first = column_u64(row, 0);
    struct span content = column_blob(row, 1);
    if (index_file_crc(first, content, SPAN(NULL, 0)) != (uint32_t)column_u64(row, 2))
        return ERR_CORRUPT;
    bytes_append_span(owner, content);
    return ERR_NONE;
}

static enum err read_times(struct store *store, uint64_t changes, struct bytes *times)
{
    bool exists = false;
    TRY(store_has_table(store, "times", &exists));
    if (!exists)
        return ERR_NONE;
    TRY(index_file_read_blocks(store, "SELECT first, content, crc FROM times ORDER BY first",
                               times));
    bool is_intact = times->size == 0 || segment_index_times_fit(changes, times->size);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

static enum err read_summary(struct store *store, struct index_summary *summary)
{
    TRY(for_each_row(store, "SELECT content, bloom, crc FROM summary", read_summary_row, summary));
    bool is_intact =
        summary->bloom.size > 0 && summary->first_id > 0 && summary->next_id >= summary->first_id;
    if (!is_intact)
        return ERR_CORRUPT;
    TRY(key_summary_read(store, &summary->keys));
    return index_file_read_times(store, summary->next_id - summary->first_id, &summary->times,
                                 &summary->times_damaged);
}

/* The version has no checksum. One that differs from ours in a single bit counts as corrupt. */
static bool has_flipped_version(struct store *store)
{
    char text[32];
    return pragma_query(store->db, "PRAGMA user_version", text, sizeof text) == ERR_NONE &&
           __builtin_popcountl(strtoul(text, NULL, 10) ^ schema.version) == 1;
}

/* ---- public ---------------------------------------------------------------------------------- */

void index_summary_close(struct index_summary *summary)
{
    bytes_close(&summary->bloom);
    bytes_close(&summary->times);
    key_summary_close(&summary->keys);
    *summary = (struct index_summary){0};
}

enum err index_file_write_draft(const char *segment_path, const struct segment_index *index,
                                struct index_summary *summary)
{
    char temporary[PATH_MAX];
    key_summary_close(&summary->keys);
    fill_summary(summary, index);
    TRY(index_path(segment_path, ".index.tmp", temporary));
    TRY(remove_temporary(segment_path));
    enum err err = write_file(temporary, index, summary, &summary->keys);
    if (err != ERR_NONE)
        (void)!remove_temporary(segment_path);
    return err;
}

enum err index_file_commit_draft(const char *segment_path)
{
    char path[PATH_MAX], temporary[PATH_MAX];
    TRY(index_path(segment_path, ".index", path));
    TRY(index_path(segment_path, ".index.tmp", temporary));
    if (rename(temporary, path) != 0) {
        log_error("index_rename_failed", kv_text("path", path), kv_text("os", strerror(errno)));
        return ERR_IO;
    }
    return store_sync_parent(path);
}

enum err index_file_open(const char *segment_path, struct store *store)
{
    char path[PATH_MAX];
    TRY(index_path(segment_path, ".index", path));
    if (access(path, F_OK) != 0)
        return ERR_NOT_FOUND;
    enum err err = store_open_sealed(store, path, &schema);
    return err == ERR_VERSION && has_flipped_version(store) ? ERR_CORRUPT : err;
}

enum err index_summary_read(const char *segment_path, struct index_summary *summary)
{
    SCOPED(store) store = {0};
    TRY(index_file_open(segment_path, &store));
    return read_summary(&store, summary);
}

enum err index_file_read_times(struct store *store, uint64_t changes, struct bytes *times,
                               bool *damaged)
{
    bytes_clear(times);
    enum err err = read_times(store, changes, times);
    *damaged = err == ERR_CORRUPT;
    if (*damaged)
        bytes_clear(times);
    return *damaged ? ERR_NONE : err;
}

enum err index_file_read_blocks(struct store *store, const char *sql, struct bytes *whole)
{
    return for_each_row(store, sql, read_block_row, whole);
}

enum err index_file_remove(const char *segment_path)
{
    TRY(remove_file(segment_path, ".index"));
    return store_sync_parent(segment_path);
}
