#include "storage/state/state_check.h"

#include "common/worker.h"
#include "storage/file/columns.h"
#include "storage/state/log_values.h"
#include "storage/state/state_tables.h"
#include "storage/state/value_ref.h"

/* Rows of outcomes and tags are small, and side by side in the file. */
enum { ROWS_MAX = 4096, KEYS_MAX = 256, KEYS_BYTES = 256 << 10 };

struct slice {
    struct state_check *check;
    struct store *store;
    uint32_t rows;
    size_t bytes;
    sqlite3_stmt *find_ref;
};

/* ERR_BUSY: the slice ends, and there is more. */
typedef enum err read_slice(struct slice *slice, struct state *state);

static enum err check_outcome(void *owner, const struct outcome *outcome)
{
    struct slice *slice = owner;
    slice->check->index = outcome->index + 1;
    return ++slice->rows < ROWS_MAX ? ERR_NONE : ERR_BUSY;
}

static enum err read_outcomes(struct slice *slice, struct state *state)
{
    return state_walk_outcomes(state, slice->check->index, check_outcome, slice);
}

static enum err check_tag(void *owner, struct span tag, const struct state_tag *use)
{
    struct slice *slice = owner;
    bytes_assign(&slice->check->text, tag);
    return ++slice->rows < ROWS_MAX ? ERR_NONE : ERR_BUSY;
}

static enum err read_tags(struct slice *slice, struct state *state)
{
    return state_walk_tags(state, bytes_span(&slice->check->text), check_tag, slice);
}

/* ---- the collection -------------------------------------------------------------------------- */

static uint64_t sum_of(struct span key, uint64_t rowid)
{
    return hash_crc32c(hash_crc32c(0, key), SPAN(&rowid, sizeof rowid));
}

/* Columns: rowid; whether a search leads to this row; key, id, removed, row, crc. */
static enum err check_key(struct slice *slice, sqlite3_stmt *walk)
{
    uint64_t rowid = column_u64(walk, 0), previous = slice->check->rowid;
    struct span key = column_blob(walk, 2);
    struct state_key row = {column_u64(walk, 3), column_u64(walk, 4) != 0, column_blob(walk, 5)};
    bool is_found = rowid > previous && column_u64(walk, 1) != 0;
    if (!is_found || !state_keys_is_intact(key, &row, (uint32_t)column_u64(walk, 6)))
        return ERR_CORRUPT;
    struct value_ref ref = value_ref_take(&row.row);
    if (ref.index != 0 && ref.index < slice->check->first_index)
        return ERR_CORRUPT;
    if (ref.index != 0)
        TRY(log_values_check_listed(slice->store, &slice->find_ref, ref.index, key));
    slice->check->rowid = rowid;
    slice->check->last_rowid = max_u64(slice->check->last_rowid, rowid);
    slice->check->sum += sum_of(key, rowid);
    slice->bytes += key.size + row.row.size;
    return ERR_NONE;
}

/* Columns: rowid; whether a search leads to this key and rowid; key. */
static enum err check_key_index(struct slice *slice, sqlite3_stmt *walk)
{
    struct span key = column_blob(walk, 2), previous = bytes_span(&slice->check->text);
    bool in_order = previous.size == 0 || span_compare(key, previous) < 0;
    if (!in_order || column_u64(walk, 1) == 0)
        return ERR_CORRUPT;
    bytes_assign(&slice->check->text, key);
    if (slice->check->at_rest || column_u64(walk, 0) <= slice->check->last_rowid)
        slice->check->sum -= sum_of(key, column_u64(walk, 0));
    return ERR_NONE;
}

static enum err walk_keys(struct slice *slice, sqlite3_stmt *walk,
                          enum err (*check)(struct slice *slice, sqlite3_stmt *walk))
{
    bool row;
    while (slice->rows < KEYS_MAX && slice->bytes < KEYS_BYTES) {
        TRY(store_step(slice->store, walk, &row));
        if (!row)
            return ERR_NONE;
        if (sqlite3_column_type(walk, 2) != SQLITE_BLOB)
            return ERR_CORRUPT; /* a text has the same checksum, but no search finds it */
        TRY(check(slice, walk));
        if (slice->check->rowid != 0 && slice->check->rowid == slice->check->last_rowid)
            return ERR_NONE;
        if (++slice->rows % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_BUSY;
}

/* ?2 is `at_rest`, and ?3 is `is_crossed`. Rows are walked forwards, so that the kernel reads
 * ahead, and only up to `last_rowid`, so that the walk does not follow new rows for ever. */
#define ROWS(table)                                                                   \
    "SELECT rowid, CASE WHEN ?2 THEN 1"                                               \
    " WHEN ?3 THEN rowid IS (SELECT i.rowid FROM " table " AS i WHERE i.key = k.key)" \
    " ELSE key IS (SELECT t.key FROM " table " AS t WHERE t.rowid = k.rowid) END,"    \
    " key, id, removed, row, crc FROM " table " AS k WHERE rowid > ?1 ORDER BY rowid"

/* ?4 is `last_rowid`. A key that is not part of the sum is always looked up in the table. */
#define INDEX(table)                                                                    \
    "SELECT rowid, CASE WHEN ?2 THEN 1 WHEN (?3 OR rowid NOT BETWEEN 0 AND ?4)"         \
    " AND key IS NOT (SELECT t.key FROM " table " AS t WHERE t.rowid = k.rowid) THEN 0" \
    " ELSE rowid IS (SELECT i.rowid FROM " table " AS i WHERE i.key = k.key) END,"      \
    " key FROM " table " AS k WHERE key < ?1 ORDER BY key DESC"

static enum err prepare_walk(struct slice *slice, sqlite3_stmt **walk)
{
    static const char *const walks[] = {
        [STATE_CHECK_KEYS] = ROWS("keys"),
        [STATE_CHECK_KEY_INDEX] = INDEX("keys"),
        [STATE_CHECK_TOMBSTONES] = ROWS("tombstones"),
        [STATE_CHECK_TOMBSTONE_INDEX] = INDEX("tombstones"),
    };
    TRY(store_prepare(slice->store, walks[slice->check->phase], walk));
    bind_u64(*walk, 2, slice->check->at_rest);
    bind_u64(*walk, 3, slice->check->is_crossed);
    return ERR_NONE;
}

static enum err read_keys(struct slice *slice, struct state *state)
{
    SCOPED_STATEMENT *walk = NULL;
    const char *last = slice->check->phase == STATE_CHECK_KEYS
                           ? "SELECT max(rowid) FROM keys"
                           : "SELECT max(rowid) FROM tombstones";
    if (slice->check->rowid == 0)
        TRY(store_read_number(slice->store, last, &slice->check->last_rowid));
    TRY(prepare_walk(slice, &walk));
    bind_u64(walk, 1, slice->check->rowid);
    enum err err = walk_keys(slice, walk, check_key);
    sqlite3_finalize(slice->find_ref);
    return err;
}

/* Finds rows that the table has lost but the index still has. */
static enum err read_key_index(struct slice *slice, struct state *state)
{
    static const uint8_t above_all[] = {0xff}; /* no UTF-8 text has this byte */
    SCOPED_STATEMENT *walk = NULL;
    struct span from = bytes_span(&slice->check->text);
    TRY(prepare_walk(slice, &walk));
    bind_blob(walk, 1, from.size > 0 ? from : SPAN(above_all, sizeof above_all));
    bind_u64(walk, 4, slice->check->last_rowid);
    return walk_keys(slice, walk, check_key_index);
}

static enum err read_tombstones(struct slice *slice, struct state *state)
{
    bool exist;
    TRY(store_has_table(slice->store, "tombstones", &exist));
    if (!exist)
        return ERR_NONE;
    return slice->check->phase == STATE_CHECK_TOMBSTONES ? read_keys(slice, state)
                                                         : read_key_index(slice, state);
}

static enum err read_value_refs(struct slice *slice, struct state *state)
{
    return log_values_check_rows(slice->store, &slice->check->index);
}

static enum err read_key_tables(struct slice *slice, struct state *state)
{
    struct state_check *check = slice->check;
    for (; check->index < KEY_TABLES_COUNT; check->index++, check->rowid = 0)
        TRY(key_tables_check(&state->tables, (uint32_t)check->index, &check->rowid));
    return ERR_NONE;
}

static enum err read_departures(struct slice *slice, struct state *state)
{
    return departures_walk_step(&slice->check->departures, state, 0);
}

/* Once in a pass. */
static enum err check_tables(const struct state_check *check, struct state *state)
{
    if (check->phase != STATE_CHECK_OUTCOMES || check->index != 0)
        return ERR_NONE;
    return state_tables_check(&state->store);
}

/* ---- public ---------------------------------------------------------------------------------- */

static read_slice *const phases[] = {
    [STATE_CHECK_OUTCOMES] = read_outcomes,
    [STATE_CHECK_TAGS] = read_tags,
    [STATE_CHECK_KEYS] = read_keys,
    [STATE_CHECK_KEY_INDEX] = read_key_index,
    [STATE_CHECK_TOMBSTONES] = read_tombstones,
    [STATE_CHECK_TOMBSTONE_INDEX] = read_tombstones,
    [STATE_CHECK_VALUE_REFS] = read_value_refs,
    [STATE_CHECK_KEY_TABLES] = read_key_tables,
    [STATE_CHECK_DEPARTURES] = read_departures,
};

void state_check_close(struct state_check *check)
{
    bytes_close(&check->text);
    departures_walk_close(&check->departures);
    *check = (struct state_check){0};
}

enum err state_check_step(struct state_check *check, struct state *state, bool *done)
{
    struct slice slice = {.check = check, .store = &state->store};
    struct apply_mark mark;
    *done = false;
    TRY(state_read_mark(state, &mark));
    TRY(check_tables(check, state));
    enum err err = phases[check->phase](&slice, state);
    if (err == ERR_BUSY)
        return ERR_NONE;
    TRY(err);
    check->index = check->rowid = 0;
    bytes_clear(&check->text);
    if (check->phase == STATE_CHECK_KEY_INDEX || check->phase == STATE_CHECK_TOMBSTONE_INDEX) {
        if (check->at_rest && check->sum != 0)
            return ERR_CORRUPT;
        check->is_crossed = !check->is_crossed && check->sum != 0;
        check->sum = 0;
        if (check->is_crossed) {
            check->phase--;
            return ERR_NONE;
        }
    }
    *done = ++check->phase == COUNT_OF(phases);
    if (*done)
        check->phase = STATE_CHECK_OUTCOMES;
    return ERR_NONE;
}

enum err state_check_file(const char *path)
{
    SCOPED(state) state = {0};
    SCOPED(state_check) check = {0};
    bool done = false;
    enum err err = state_open_reader(&state, path);
    while (err == ERR_NONE && !done)
        err = state_check_step(&check, &state, &done);
    return err;
}
