#include "storage/state/saved_runs.h"

#include "protocol/wire.h"
#include "storage/file/columns.h"
#include "storage/index/index_file.h"

static struct segment_index_run step_to(const struct segment_index_run *runs, uint32_t slot)
{
    struct segment_index_run before = slot > 0 ? runs[slot - 1] : (struct segment_index_run){0};
    return (struct segment_index_run){runs[slot].id - before.id, runs[slot].index - before.index};
}

/* Encodes the differences between consecutive runs (pairs of a change id and a log index). Each
 * series of equal differences becomes three msgpack numbers: the length of the series, the
 * difference of the ids, and the difference of the indexes. */
static void encode(const struct segment_index *index, struct bytes *out)
{
    for (uint32_t slot = 0, end; slot < index->run_count; slot = end) {
        struct segment_index_run step = step_to(index->runs, slot);
        for (end = slot + 1; end < index->run_count; end++) {
            struct segment_index_run next = step_to(index->runs, end);
            if (next.id != step.id || next.index != step.index)
                break;
        }
        wire_pack_u64(out, end - slot);
        wire_pack_u64(out, step.id);
        wire_pack_u64(out, step.index);
    }
}

static void decode(struct span rest, uint64_t count_max, struct bytes *runs)
{
    struct segment_index_run run = {0};
    struct wire_value length, id, index;
    while (wire_next(&rest, &length) && wire_next(&rest, &id) && wire_next(&rest, &index)) {
        for (uint64_t i = 0; i < length.number && count_max > 0; i++, count_max--) {
            run.id += id.number;
            run.index += index.number;
            bytes_append(runs, &run, sizeof run);
        }
    }
}

static uint32_t crc_of(uint64_t first, uint64_t last, struct span content)
{
    return index_file_crc(first, SPAN(&last, sizeof last), content);
}

static enum err write_row(struct store *store, uint64_t first, uint64_t last, struct span content,
                          uint64_t oldest)
{
    SCOPED_STATEMENT *prune = NULL, *add = NULL;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS saved_runs(last INTEGER PRIMARY KEY,"
                         " first INTEGER NOT NULL, content BLOB NOT NULL, crc INTEGER NOT NULL)"
                         " STRICT"));
    TRY(store_prepare(store, "DELETE FROM saved_runs WHERE last < ?1", &prune));
    bind_u64(prune, 1, oldest);
    TRY(store_step(store, prune, NULL));
    TRY(store_prepare(store, "REPLACE INTO saved_runs VALUES(?1, ?2, ?3, ?4)", &add));
    bind_u64(add, 1, last);
    bind_u64(add, 2, first);
    bind_blob(add, 3, content);
    bind_u64(add, 4, crc_of(first, last, content));
    TRY(store_step(store, add, NULL));
    return store_commit(store);
}

static enum err read_row(struct store *store, uint64_t index, uint64_t *last, struct bytes *runs)
{
    SCOPED_STATEMENT *find = NULL;
    bool found;
    TRY(store_has_table(store, "saved_runs", &found));
    if (!found)
        return ERR_NOT_FOUND;
    TRY(store_prepare(store, "SELECT * FROM saved_runs WHERE last >= ?1 ORDER BY last", &find));
    bind_u64(find, 1, index);
    TRY(store_step(store, find, &found));
    if (!found)
        return ERR_NOT_FOUND;
    uint64_t end = column_u64(find, 0), first = column_u64(find, 1);
    struct span content = column_blob(find, 2);
    if (first > index || end < index || crc_of(first, end, content) != column_u64(find, 3))
        return ERR_NOT_FOUND;
    *last = end;
    if (runs != NULL)
        decode(content, end - first + 1, runs);
    return ERR_NONE;
}

enum err saved_runs_write(struct store *store, uint64_t first, uint64_t last,
                          const struct segment_index *index, uint64_t oldest)
{
    SCOPED(bytes) content = {0};
    encode(index, &content);
    TRY(store_begin(store));
    enum err err = write_row(store, first, last, bytes_span(&content), oldest);
    if (err != ERR_NONE)
        store_rollback(store);
    return err;
}

enum err saved_runs_read(struct store *store, uint64_t index, uint64_t *last, struct bytes *runs)
{
    enum err err = read_row(store, index, last, runs);
    return err == ERR_CORRUPT ? ERR_NOT_FOUND : err;
}
