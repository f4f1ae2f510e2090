#include "storage/keys/tag_sweep.h"

#include "storage/file/columns.h"

enum { STEP_TAGS = 1024 };

#define FORGOTTEN "FROM tags WHERE tag > ?1 AND tag <= ?2 AND last <= ?3"

/* The range of tags that one step processes. Their rows are read and verified before any of them is
 * removed. */
struct slice {
    struct span after;
    struct bytes last;
    uint64_t forgotten_id;
    uint32_t count, forgotten_count;
};

static void slice_close(struct slice *slice)
{
    bytes_close(&slice->last);
}

static enum err add_tag(void *owner, struct span tag, const struct state_tag *use)
{
    struct slice *slice = owner;
    bytes_assign(&slice->last, tag);
    slice->forgotten_count += use->last <= slice->forgotten_id;
    return ++slice->count < STEP_TAGS ? ERR_NONE : ERR_BUSY;
}

static enum err run(struct store *store, const struct slice *slice, const char *sql)
{
    SCOPED_STATEMENT *remove = NULL;
    TRY(store_prepare(store, sql, &remove));
    bind_blob(remove, 1, slice->after);
    bind_blob(remove, 2, bytes_span(&slice->last));
    bind_u64(remove, 3, slice->forgotten_id);
    return store_step(store, remove, NULL);
}

static enum err remove_rows(struct store *store, const struct slice *slice)
{
    bool has_trimmed_tags;
    TRY(store_has_table(store, "trimmed_tags", &has_trimmed_tags));
    if (has_trimmed_tags)
        TRY(run(store, slice, "DELETE FROM trimmed_tags WHERE tag IN (SELECT tag " FORGOTTEN ")"));
    return run(store, slice, "DELETE " FORGOTTEN);
}

void tag_sweep_close(struct tag_sweep *sweep)
{
    bytes_close(&sweep->after);
    departures_walk_close(&sweep->departures);
}

static enum err sweep_departures(struct tag_sweep *sweep, struct state *state)
{
    enum err err = departures_walk_step(&sweep->departures, state, sweep->pass_id);
    if (err != ERR_NONE)
        return err == ERR_BUSY ? ERR_NONE : err;
    sweep->is_at_departures = false;
    sweep->done_id = sweep->pass_id;
    return ERR_NONE;
}

enum err tag_sweep_step(struct tag_sweep *sweep, struct state *state, uint64_t forgotten_id)
{
    SCOPED(slice) slice = {.after = bytes_span(&sweep->after), .forgotten_id = forgotten_id};
    if (sweep->is_at_departures)
        return sweep_departures(sweep, state);
    if (slice.after.size == 0)
        sweep->pass_id = forgotten_id;
    enum err err = state_walk_tags(state, slice.after, add_tag, &slice);
    bool has_more = slice.count == STEP_TAGS;
    TRY(has_more ? ERR_NONE : err);
    if (slice.forgotten_count > 0) {
        TRY(state_begin(state));
        TRY(key_tables_finish(&state->tables, remove_rows(&state->store, &slice)));
    }
    bytes_clear(&sweep->after);
    if (has_more)
        bytes_append_span(&sweep->after, bytes_span(&slice.last));
    sweep->is_at_departures = !has_more;
    return has_more ? ERR_NONE : sweep_departures(sweep, state);
}
