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
        TRY(check(slice, walk));
        if (slice->check->rowid != 0 && slice->check->rowid == slice->check->last_rowid)
            return ERR_NONE;
        if (++slice->rows % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_BUSY;
}

/* One for a file in use, and one for a file at rest. Rows are walked forwards, so that the kernel
 * reads ahead, and only up to `last_rowid`, so that the walk does not follow new rows for ever. */
#define ROWS_IN_USE(table)                                                                 \
    "SELECT k.rowid, k.rowid IS (SELECT i.rowid FROM " table " AS i WHERE i.key = k.key)," \
    " k.key, k.id, k.removed, k.row, k.crc FROM " table " AS k WHERE k.rowid > ?1"         \
    " ORDER BY k.rowid"
#define ROWS_AT_REST(table)                                                       \
    "SELECT rowid, 1, key, id, removed, row, crc FROM " table " WHERE rowid > ?1" \
    " ORDER BY rowid"
#define INDEX_IN_USE(table)                                                              \
    "SELECT i.rowid, i.key IS t.key, i.key FROM " table " AS i LEFT JOIN " table " AS t" \
    " ON t.rowid = i.rowid WHERE i.key < ?1 ORDER BY i.key DESC"
#define INDEX_AT_REST(table) "SELECT rowid, 1, key FROM " table " WHERE key < ?1 ORDER BY key DESC"

/* These two search the tree that they walk. A key above the rowid ?2 is not part of the sum, so it
 * is looked up in the table too. */
#define ROWS_IN_ORDER                                                                 \
    "SELECT k.rowid, k.key IS (SELECT t.key FROM keys AS t WHERE t.rowid = k.rowid)," \
    " k.key, k.id, k.removed, k.row, k.crc FROM keys AS k WHERE k.rowid > ?1"         \
    " ORDER BY k.rowid"
#define INDEX_IN_ORDER                                                                             \
    "SELECT i.rowid, CASE WHEN i.rowid <= ?2 OR i.key IS (SELECT t.key FROM keys AS t WHERE"       \
    " t.rowid = i.rowid) THEN i.rowid IS (SELECT j.rowid FROM keys AS j WHERE j.key = i.key) END," \
    " i.key FROM keys AS i WHERE i.key < ?1 ORDER BY i.key DESC"

static const char *const walks[][3] = {
    [STATE_CHECK_KEYS] = {ROWS_IN_USE("keys"), ROWS_AT_REST("keys"), ROWS_IN_ORDER},
    [STATE_CHECK_KEY_INDEX] = {INDEX_IN_USE("keys"), INDEX_AT_REST("keys"), INDEX_IN_ORDER},
    [STATE_CHECK_TOMBSTONES] = {ROWS_IN_USE("tombstones"), ROWS_AT_REST("tombstones")},
    [STATE_CHECK_TOMBSTONE_INDEX] = {INDEX_IN_USE("tombstones"), INDEX_AT_REST("tombstones")},
};

static bool is_in_order(const struct state_check *check)
{
    return !check->at_rest && !check->is_crossed && check->phase <= STATE_CHECK_KEY_INDEX;
}

static const char *walk_of(const struct state_check *check)
{
    return walks[check->phase][is_in_order(check) ? 2 : check->at_rest];
}

static enum err read_keys(struct slice *slice, struct state *state)
{
    SCOPED_STATEMENT *walk = NULL;
    if (slice->check->rowid == 0)
        TRY(store_read_number(slice->store,
                              slice->check->phase == STATE_CHECK_KEYS
                                  ? "SELECT max(rowid) FROM keys"
                                  : "SELECT max(rowid) FROM tombstones",
                              &slice->check->last_rowid));
    TRY(store_prepare(slice->store, walk_of(slice->check), &walk));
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
    TRY(store_prepare(slice->store, walk_of(slice->check), &walk));
    bind_blob(walk, 1, from.size > 0 ? from : SPAN(above_all, sizeof above_all));
    if (is_in_order(slice->check))
        bind_u64(walk, 2, slice->check->last_rowid);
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
};

void state_check_close(struct state_check *check)
{
    bytes_close(&check->text);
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
    if (check->phase == STATE_CHECK_KEY_INDEX && is_in_order(check) && check->sum != 0) {
        check->is_crossed = true;
        check->phase = STATE_CHECK_KEYS;
        return ERR_NONE;
    }
    *done = ++check->phase == COUNT_OF(phases);
    bool differs = *done && check->at_rest && check->sum != 0;
    if (*done) {
        check->phase = STATE_CHECK_OUTCOMES;
        check->sum = check->is_crossed = 0;
    }
    return differs ? ERR_CORRUPT : ERR_NONE;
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
