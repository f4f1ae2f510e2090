#include "storage/keys/deleted_keys.h"

#include "common/worker.h"
#include "storage/keys/tombstones.h"

enum { DELAY_SHARE = 8 }; /* forgetting is delayed by retention.deleted_s / DELAY_SHARE */

static enum err read_by_id(struct key_tables *tables, enum key_statement statement, uint64_t id,
                           struct key_row *row)
{
    return key_tables_read(tables, statement, &(struct key_row){.id = id}, row);
}

static enum err remove_listed(struct key_tables *tables, uint64_t forgotten_id, bool *done)
{
    struct key_row row;
    for (uint32_t count = 1; count <= KEY_TABLES_STEP_ROWS; count++) {
        TRY(read_by_id(tables, KEY_DELETION_NEXT, 0, &row));
        *done = row.id == 0 || row.id > forgotten_id;
        if (*done)
            break;
        TRY(key_tables_write(tables, KEY_TOMBSTONE_REMOVE, &row));
        TRY(key_tables_write(tables, KEY_PURGED_REMOVE, &row));
        TRY(key_tables_write(tables, KEY_DELETION_REMOVE, &row));
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    return tombstones_remove(tables->store, *done ? forgotten_id : row.id);
}

/* Removes the rows of keys that were deleted while the feature level was below 4. These deletions
 * are missing from the table `deletions`, so the table `keys` is scanned for them. One pass is
 * enough, because they are older than every row of `deletions`. The pass runs in descending rowid
 * order, and saves its position in the row KEY_NOTE_SWEEP. */
static enum err remove_unlisted(struct key_tables *tables, uint64_t forgotten_id, bool *done)
{
    struct key_row note;
    TRY(read_by_id(tables, KEY_NOTE_FIND, KEY_NOTE_SWEEP, &note));
    uint64_t below = note.ts;
    *done = note.id != 0 && below == 0;
    if (*done)
        return ERR_NONE;
    if (note.id == 0)
        TRY(store_read_number(tables->store, "SELECT coalesce(max(rowid), 0) + 1 FROM keys",
                              &below));
    TRY(key_tables_write(tables, KEY_TOMBSTONE_SWEEP,
                         &(struct key_row){.id = forgotten_id, .ts = below}));
    below -= min_u64(below, KEY_TABLES_STEP_ROWS);
    return key_tables_write(tables, KEY_NOTE_SET,
                            &(struct key_row){.id = KEY_NOTE_SWEEP, .ts = below});
}

/* Prunes the replaced values first, and then the deletions. Changes up to `forgotten_id` have been
 * trimmed from the log, so no read needs the values that they replaced. */
static enum err remove_some(struct key_tables *tables, uint64_t forgotten_id, bool *done)
{
    TRY(key_tables_create(tables));
    TRY(key_tables_write(tables, KEY_REPLACED_PRUNE, &(struct key_row){.id = forgotten_id + 1}));
    if (sqlite3_changes(tables->store->db) == KEY_TABLES_STEP_ROWS) {
        *done = false;
        return ERR_NONE;
    }
    TRY(remove_listed(tables, forgotten_id, done));
    return *done ? remove_unlisted(tables, forgotten_id, done) : ERR_NONE;
}

/* ---- public, in header order ----------------------------------------------------------------- */

/* Uses a binary search, because arrival times increase with the ids. */
enum err deleted_keys_find_forgettable(struct key_tables *tables, const struct apply_mark *at,
                                       uint64_t erased_id, uint64_t now_ts, uint64_t *id)
{
    uint64_t age_ns = at->settings.deleted_s * TABLE_NS_PER_S;
    uint64_t delay_ns = erased_id != 0 ? 0 : age_ns / DELAY_SHARE;
    uint64_t first_id = max_u64(at->first_id, erased_id + 1);
    struct key_row row;
    *id = 0;
    TRY(read_by_id(tables, KEY_DELETION_NEXT, at->forgotten_id, &row));
    if (row.id == 0 || row.id >= first_id || row.ts + age_ns + delay_ns > now_ts)
        return ERR_NONE;
    *id = row.id;
    for (uint64_t low = row.id + 1, high = first_id; low < high;) {
        uint64_t middle = low + (high - low) / 2;
        TRY(read_by_id(tables, KEY_DELETION_UP_TO, middle, &row));
        if (row.ts + age_ns > now_ts) {
            high = middle;
            continue;
        }
        *id = max_u64(*id, row.id);
        low = middle + 1;
    }
    return ERR_NONE;
}

enum err deleted_keys_remove(struct key_tables *tables, uint64_t forgotten_id, bool *done)
{
    TRY(store_begin(tables->store));
    return key_tables_finish(tables, remove_some(tables, forgotten_id, done));
}
