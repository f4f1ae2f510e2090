#include "storage/keys/trimmed_tags.h"

#include "storage/file/columns.h"

/* The maximum number of tags that one call of trimmed_tags_prove() reads. Beyond this limit it
 * gives up, rather than stall other reads. */
enum { PROOF_TAGS_MAX = 1 << 19 };

static uint32_t row_crc(struct span key, uint64_t id)
{
    return hash_crc32c(hash_crc32c(0, key), SPAN(&id, sizeof id));
}

/* ---- the range ------------------------------------------------------------------------------- */

static enum err write_range(struct store *store, uint64_t from, uint64_t to)
{
    SCOPED_STATEMENT *write = NULL;
    TRY(store_prepare(store, "REPLACE INTO trimmed_range VALUES(1, ?1, ?2, ?3)", &write));
    bind_u64(write, 1, from);
    bind_u64(write, 2, to);
    bind_u64(write, 3, row_crc(SPAN(&from, sizeof from), to));
    return store_step(store, write, NULL);
}

/* ---- recording ------------------------------------------------------------------------------- */

/* The batch of a segment's tags that one step records. */
struct slice {
    struct index_lookup index;
    uint64_t first_id; /* the first id of the segment */
    uint64_t end_tag;
    bool is_index_corrupt;
};

static enum err write_tag(const struct trimmed_tags *trimmed, struct store *store,
                          sqlite3_stmt *write, struct slice *slice, uint64_t number)
{
    SCOPED(index_lookup_ids) ids = {0};
    struct span tag;
    enum err err = index_lookup_tag_at(&slice->index, number, &tag, &ids);
    slice->is_index_corrupt = err == ERR_CORRUPT;
    TRY(err);
    uint32_t below = index_lookup_ids_slot(&ids, trimmed->walk_to - slice->first_id);
    uint64_t newest = below > 0 ? slice->first_id + ids.offsets[below - 1] : 0;
    if (newest < trimmed->to)
        return ERR_NONE;
    bind_blob(write, 1, tag);
    bind_u64(write, 2, newest);
    bind_u64(write, 3, row_crc(tag, newest));
    return store_step(store, write, NULL);
}

static enum err write_tags(const struct trimmed_tags *trimmed, struct store *store,
                           struct slice *slice)
{
    SCOPED_STATEMENT *write = NULL;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS trimmed_tags(tag BLOB PRIMARY KEY,"
                         " newest INTEGER NOT NULL, crc INTEGER NOT NULL) STRICT, WITHOUT ROWID"));
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS trimmed_range(one INTEGER PRIMARY KEY,"
                         " first INTEGER NOT NULL, next INTEGER NOT NULL, crc INTEGER NOT NULL)"
                         " STRICT"));
    TRY(store_prepare(store, "REPLACE INTO trimmed_tags VALUES(?1, ?2, ?3)", &write));
    for (uint64_t tag = trimmed->next_tag; tag < slice->end_tag; tag++)
        TRY(write_tag(trimmed, store, write, slice, tag));
    return ERR_NONE;
}

/* Writes the next tags of a segment. The transaction that writes the last tag also extends the
 * range of change ids for which the table is complete. */
static enum err write_slice(struct trimmed_tags *trimmed, struct store *store, struct slice *slice)
{
    uint64_t count = index_lookup_tag_count(&slice->index);
    bool is_last = count - trimmed->next_tag <= TRIMMED_TAGS_STEP;
    slice->end_tag = is_last ? count : trimmed->next_tag + TRIMMED_TAGS_STEP;
    TRY(store_begin(store));
    enum err err = write_tags(trimmed, store, slice);
    if (err == ERR_NONE && is_last)
        err = write_range(store, trimmed->from, trimmed->walk_to);
    if (err == ERR_NONE)
        err = store_commit(store);
    if (err != ERR_NONE) {
        store_rollback(store);
        return err;
    }
    trimmed->next_tag = slice->end_tag;
    if (is_last)
        *trimmed = (struct trimmed_tags){.from = trimmed->from, .to = trimmed->walk_to};
    return ERR_NONE;
}

/* Shortens the recorded range so that it ends at first_id, the oldest untrimmed change. This is
 * needed because a copy of state.db may have recorded a trim that is not yet part of its applied
 * state. After a restore from such a copy, the ids from first_id on can be assigned to different
 * changes. The rows in `trimmed_tags` may stay: an id that is too high can make
 * trimmed_tags_prove() give up, but cannot make its result wrong. */
static enum err shorten_range(struct trimmed_tags *trimmed, struct store *store,
                              const struct segment_set *segments)
{
    uint64_t to = segments->first_id, from = trimmed->from < to ? trimmed->from : to;
    *trimmed = (struct trimmed_tags){.from = from, .to = to};
    enum err err = write_range(store, from, to);
    return err == ERR_NOSPACE ? ERR_NONE : err;
}

/* ---- proving --------------------------------------------------------------------------------- */

/* Sets *is_clear if no trimmed change above `since` matches the filter term `term`. `rows` yields
 * the tags in order, starting at the first tag that could match `term`. */
static enum err check_rows(struct store *store, sqlite3_stmt *rows, struct span term,
                           uint64_t since, uint32_t *budget, bool *is_clear)
{
    *is_clear = false;
    while (*budget > 0) {
        --*budget;
        bool found;
        TRY(store_step(store, rows, &found));
        struct span tag = found ? column_blob(rows, 0) : (struct span){0};
        uint64_t newest = found ? column_u64(rows, 1) : 0;
        if (found && row_crc(tag, newest) != (uint32_t)column_u64(rows, 2))
            return ERR_NONE; /* a corrupt row proves nothing */
        *is_clear = !found || !filter_term_matches(term, tag);
        if (*is_clear || newest > since)
            return ERR_NONE;
    }
    return ERR_NONE;
}

/* Counts the filter terms that match no trimmed change after `since`. */
static enum err count_clear(struct store *store, const struct texts *terms, uint64_t since,
                            uint32_t *budget, uint32_t *count)
{
    sqlite3_stmt *rows = NULL;
    enum err err = store_prepare(
        store, "SELECT tag, newest, crc FROM trimmed_tags WHERE tag >= ?1 ORDER BY tag", &rows);
    *count = 0;
    for (uint32_t i = 0; i < terms->count && err == ERR_NONE; i++) {
        struct span path;
        bool is_clear;
        bind_blob(rows, 1, filter_is_prefix(terms->at[i], &path) ? path : terms->at[i]);
        err = check_rows(store, rows, terms->at[i], since, budget, &is_clear);
        *count += is_clear;
        sqlite3_reset(rows);
    }
    sqlite3_finalize(rows);
    return err;
}

/* Returns the terms of filter->all that are covered by a term of filter->any, or every term of
 * filter->all if filter->any is empty. trimmed_tags_prove() ignores the remaining terms, to avoid
 * leaking information. A tenant may name only its own tags in `any`, but can name another tenant's
 * tag in `all`. A result based on that tag would reveal whether, and up to which id, the other
 * tenant has used it. */
static struct texts own_terms(const struct filter *filter)
{
    struct texts own = {0};
    for (uint32_t i = 0; i < filter->all->count; i++) {
        bool is_own = filter->any->count == 0;
        for (uint32_t j = 0; j < filter->any->count && !is_own; j++)
            is_own = filter_term_matches(filter->any->at[j], filter->all->at[i]);
        if (is_own)
            own.at[own.count++] = filter->all->at[i];
    }
    return own;
}

/* ---- public ---------------------------------------------------------------------------------- */

enum err trimmed_tags_open(struct trimmed_tags *trimmed, struct store *store)
{
    SCOPED_STATEMENT *read = NULL;
    bool found;
    *trimmed = (struct trimmed_tags){.from = 1, .to = 1};
    TRY(store_has_table(store, "trimmed_range", &found));
    if (!found)
        return ERR_NONE;
    TRY(store_prepare(store, "SELECT first, next, crc FROM trimmed_range", &read));
    TRY(store_step(store, read, &found));
    if (!found)
        return ERR_NONE;
    uint64_t from = column_u64(read, 0), to = column_u64(read, 1);
    if (row_crc(SPAN(&from, sizeof from), to) == (uint32_t)column_u64(read, 2))
        *trimmed = (struct trimmed_tags){.from = from, .to = to};
    return ERR_NONE;
}

bool trimmed_tags_due(const struct trimmed_tags *trimmed, const struct segment_set *segments)
{
    return trimmed->to > 0 && trimmed->to != segments->first_id;
}

enum err trimmed_tags_step(struct trimmed_tags *trimmed, struct store *store,
                           struct segment_set *segments)
{
    if (trimmed->to > segments->first_id)
        return shorten_range(trimmed, store, segments);
    struct segment_handle *handle = segment_set_find_id(segments, trimmed->to);
    struct slice slice = {0};
    uint64_t next_id;
    if (handle == NULL || segment_set_lookup(segments, handle, &slice.index) != ERR_NONE) {
        trimmed_tags_skip(trimmed, segments);
        return ERR_NONE;
    }
    segment_set_ids(segments, handle, &slice.first_id, &next_id);
    if (trimmed->walk_to == 0)
        trimmed->walk_to = next_id < segments->first_id ? next_id : segments->first_id;
    enum err err = write_slice(trimmed, store, &slice);
    if (err != ERR_NOSPACE && !slice.is_index_corrupt)
        return err;
    trimmed_tags_skip(trimmed, segments);
    return ERR_NONE;
}

void trimmed_tags_skip(struct trimmed_tags *trimmed, const struct segment_set *segments)
{
    *trimmed = (struct trimmed_tags){.from = segments->first_id, .to = segments->first_id};
}

enum err trimmed_tags_prove(const struct trimmed_tags *trimmed, struct store *store,
                            const struct filter *filter, uint64_t since, uint64_t *clear_to)
{
    const struct texts required = own_terms(filter);
    uint32_t any, all, budget = PROOF_TAGS_MAX;
    *clear_to = since;
    if (since + 1 < trimmed->from || since + 1 >= trimmed->to)
        return ERR_NONE;
    TRY(count_clear(store, filter->any, since, &budget, &any));
    TRY(count_clear(store, &required, since, &budget, &all));
    if ((any > 0 && any == filter->any->count) || all > 0)
        *clear_to = trimmed->to - 1;
    return ERR_NONE;
}
