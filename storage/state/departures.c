#include "storage/state/departures.h"

#include "common/worker.h"
#include "protocol/log/filter.h"
#include "protocol/log/lost_tags.h"
#include "storage/file/columns.h"
#include "storage/index/index_file.h"

enum { PATHS_MAX = 8 /* of one tag */, STEP_ROWS = 1024 };

struct row {
    uint64_t id;
    size_t at; /* of its term in `texts`, which its lost tags follow */
    uint32_t term_size, lost_size;
};

static struct span term_of(const struct departures *waiting, const struct row *row)
{
    return SPAN(waiting->texts.data + row->at, row->term_size);
}

static struct span lost_of(const struct departures *waiting, const struct row *row)
{
    return SPAN(waiting->texts.data + row->at + row->term_size, row->lost_size);
}

void departures_close(struct departures *waiting)
{
    bytes_close(&waiting->rows);
    bytes_close(&waiting->texts);
}

static void add_row(struct departures *waiting, uint64_t id, struct span term, struct span lost)
{
    const struct row row = {id, waiting->texts.size, (uint32_t)term.size, (uint32_t)lost.size};
    bytes_append(&waiting->rows, &row, sizeof row);
    bytes_append_span(&waiting->texts, term);
    bytes_append_span(&waiting->texts, lost);
}

static bool has_match(const struct span *tags, uint32_t count, struct span term)
{
    for (uint32_t i = 0; i < count; i++)
        if (filter_term_matches(term, tags[i]))
            return true;
    return false;
}

uint32_t departures_add(struct departures *waiting, uint64_t id, const struct texts *tags,
                        struct span lost)
{
    struct texts all;
    uint8_t path[FILTER_TAG_MAX + 1];
    size_t before = waiting->rows.size;
    add_row(waiting, id, (struct span){0}, lost);
    lost_tags_decode(lost, &all);
    for (uint32_t i = 0; i < all.count; i++) {
        add_row(waiting, id, all.at[i], (struct span){0});
        for (size_t size = 1, depth = 0; size <= min_u64(all.at[i].size, FILTER_TAG_MAX); size++) {
            path[size - 1] = all.at[i].data[size - 1];
            path[size] = '*';
            struct span term = SPAN(path, size + 1);
            if (path[size - 1] == '/' && ++depth <= PATHS_MAX &&
                !has_match(tags->at, tags->count, term) && !has_match(all.at, i, term))
                add_row(waiting, id, term, (struct span){0});
        }
    }
    return (uint32_t)((waiting->rows.size - before) / sizeof(struct row));
}

enum err departures_write(const struct departures *waiting, struct store *store, uint64_t first_id)
{
    SCOPED_STATEMENT *add = NULL, *prune = NULL;
    const struct row *rows = (const void *)waiting->rows.data;
    if (waiting->rows.size == 0)
        return ERR_NONE;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS departures(term BLOB, id INTEGER,"
                         " lost BLOB NOT NULL, crc INTEGER NOT NULL, PRIMARY KEY(term, id))"
                         " STRICT, WITHOUT ROWID"));
    TRY(store_prepare(store, "REPLACE INTO departures VALUES(?1, ?2, ?3, ?4)", &add));
    TRY(store_prepare(store,
                      "DELETE FROM departures WHERE term = ?1 AND id IN (SELECT id FROM departures"
                      " WHERE term = ?1 AND id < ?2 ORDER BY id DESC LIMIT 2 OFFSET 1)",
                      &prune));
    for (size_t i = 0; i < waiting->rows.size / sizeof *rows; i++) {
        struct span term = term_of(waiting, &rows[i]), lost = lost_of(waiting, &rows[i]);
        bind_blob(add, 1, term);
        bind_u64(add, 2, rows[i].id);
        bind_blob(add, 3, lost);
        bind_u64(add, 4, index_file_crc(rows[i].id, term, lost));
        TRY(store_step(store, add, NULL));
        bind_blob(prune, 1, term);
        bind_u64(prune, 2, first_id);
        if (first_id > 1)
            TRY(store_step(store, prune, NULL));
        if (i % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

struct span departures_term(struct span term)
{
    struct span path = {0};
    uint32_t depth = 0;
    (void)filter_is_prefix(term, &path);
    for (size_t i = 0; i < path.size; i++)
        depth += path.data[i] == '/';
    return depth <= PATHS_MAX ? term : (struct span){0};
}

enum err departures_read(struct state *state, struct span term, uint64_t since, uint64_t *id,
                         struct bytes *lost)
{
    bool found = state->find_departure != NULL;
    if (!found)
        TRY(store_has_table(&state->store, "departures", &found));
    if (!found)
        return ERR_NONE;
    if (state->find_departure == NULL)
        TRY(store_prepare(&state->store,
                          "SELECT id, lost, crc FROM departures WHERE term = ?1 AND id > ?2"
                          " ORDER BY id",
                          &state->find_departure));
    sqlite3_stmt *find = state->find_departure;
    bind_blob(find, 1, term);
    bind_u64(find, 2, since);
    TRY(store_step(&state->store, find, &found));
    if (!found)
        return ERR_NONE;
    *id = column_u64(find, 0);
    bool is_intact = index_file_crc(*id, term, column_blob(find, 1)) == column_u64(find, 2);
    if (lost != NULL)
        bytes_assign(lost, column_blob(find, 1));
    sqlite3_reset(find);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

void departures_find(const struct departures *waiting, struct span term, uint64_t since,
                     uint64_t *id, struct bytes *lost)
{
    const struct row *rows = (const void *)waiting->rows.data;
    size_t count = waiting->rows.size / sizeof *rows, low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (rows[middle].id <= since)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < count && *id == DEPARTURES_NONE; low++) {
        if (!span_equal(term_of(waiting, &rows[low]), term))
            continue;
        *id = rows[low].id;
        if (lost != NULL)
            bytes_assign(lost, lost_of(waiting, &rows[low]));
    }
}

void departures_walk_close(struct departures_walk *walk)
{
    bytes_close(&walk->term);
    walk->id = 0;
}

#define AFTER "FROM departures WHERE (term, id) > (?1, ?2)"

static enum err prepare_after(struct store *store, const char *sql,
                              const struct departures_walk *from, sqlite3_stmt **statement)
{
    TRY(store_prepare(store, sql, statement));
    bind_blob(*statement, 1, bytes_span(&from->term));
    bind_u64(*statement, 2, from->id);
    return ERR_NONE;
}

/* Moves `to` to the last row of the slice, and lowers *lowest_id to the lowest id in it. */
static enum err read_slice(struct store *store, const struct departures_walk *from,
                           struct departures_walk *to, uint64_t *lowest_id)
{
    SCOPED_STATEMENT *rows = NULL;
    bool found;
    TRY(prepare_after(store, "SELECT term, id, lost, crc " AFTER " ORDER BY term, id", from,
                      &rows));
    for (uint32_t count = 0; count < STEP_ROWS; count++) {
        TRY(store_step(store, rows, &found));
        if (!found)
            return ERR_NONE;
        struct span term = column_blob(rows, 0);
        const struct departures_walk *last = count > 0 ? to : from;
        uint64_t id = column_u64(rows, 1);
        int order = span_compare(term, bytes_span(&last->term));
        if (order < 0 || (order == 0 && id <= last->id) ||
            index_file_crc(id, term, column_blob(rows, 2)) != column_u64(rows, 3))
            return ERR_CORRUPT;
        bytes_assign(&to->term, term);
        to->id = id;
        *lowest_id = min_u64(*lowest_id, id);
    }
    return ERR_BUSY;
}

static enum err remove_slice(struct store *store, const struct departures_walk *from,
                             const struct departures_walk *to, uint64_t forgotten_id)
{
    SCOPED_STATEMENT *remove = NULL;
    TRY(prepare_after(store, "DELETE " AFTER " AND (term, id) <= (?3, ?4) AND id <= ?5", from,
                      &remove));
    bind_blob(remove, 3, bytes_span(&to->term));
    bind_u64(remove, 4, to->id);
    bind_u64(remove, 5, forgotten_id);
    return store_step(store, remove, NULL);
}

enum err departures_walk_step(struct departures_walk *walk, struct state *state,
                              uint64_t forgotten_id)
{
    SCOPED(departures_walk) to = {0};
    uint64_t lowest_id = UINT64_MAX;
    bool exists;
    TRY(store_has_table(&state->store, "departures", &exists));
    enum err end = exists ? read_slice(&state->store, walk, &to, &lowest_id) : ERR_NONE;
    TRY(end == ERR_BUSY ? ERR_NONE : end);
    if (lowest_id <= forgotten_id) {
        TRY(state_begin(state));
        TRY(key_tables_finish(&state->tables,
                              remove_slice(&state->store, walk, &to, forgotten_id)));
    }
    bytes_assign(&walk->term, end == ERR_BUSY ? bytes_span(&to.term) : (struct span){0});
    walk->id = end == ERR_BUSY ? to.id : 0;
    return end;
}
