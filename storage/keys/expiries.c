#include "storage/keys/expiries.h"

#include "common/worker.h"

enum {
    DELETIONS_MAX = 4096,
    BYTES_MAX = 2 << 20, /* the limit on the total size of the expired keys and their rows */
    /* The limit on the rows scanned. Not every row yields a deletion, because renewed or deleted
     * keys stay in the table `expiries` until the next flush. */
    ROWS_MAX = 32768,
    NEWEST_SHARE = 4, /* search_newest() has this fraction of each limit */
};

struct search {
    const struct collection *collection;
    struct state *state;
    struct expiry_batch *batch;
    uint32_t deletions;
    size_t bytes;
};

static enum err add_unless_changed(struct search *search, const struct key_row *listed)
{
    struct state_key row;
    struct change change;
    struct span hash;
    uint64_t id, ts;
    TRY(collection_find(search->collection, &search->state->keys, listed->key, &row));
    if (row.id != listed->id)
        return ERR_NONE;
    value_ref_take(&row.row);
    if (change_row_decode(row.row, &id, &ts, &hash, &change) != ERR_NONE)
        return ERR_CORRUPT;
    expiry_batch_add(search->batch, &change, row.id);
    search->deletions++;
    search->bytes += row.row.size + listed->key.size;
    return ERR_NONE;
}

static enum err add_if_due(struct search *search, const struct expiry_clocks *clocks,
                           const struct key_row *row)
{
    if (row->content.size != sizeof(uint64_t))
        return ERR_CORRUPT;
    const struct expiry expiry = {row->ts, row->id, load_u64(row->content.data)};
    if (!expiry_is_due(&expiry, clocks) || expiry_is_restarted(row->key, expiry.ttl_s, clocks))
        return ERR_NONE;
    return add_unless_changed(search, row);
}

static bool is_full(const struct search *search, uint32_t share)
{
    return search->deletions >= DELETIONS_MAX / share || search->bytes >= BYTES_MAX / share;
}

/* Adds the due keys among those written last, so that a lock does not wait for a backlog: its TTL
 * is short, so it was written recently. search_rows() has handled the rows up to `handled`. */
static enum err search_newest(struct search search, const struct expiry_clocks *clocks,
                              const struct key_row *handled)
{
    struct key_row row = {.id = INT64_MAX};
    search.deletions = search.bytes = 0;
    for (uint32_t count = 1; count <= ROWS_MAX / NEWEST_SHARE; count++) {
        TRY(key_tables_read(&search.state->tables, KEY_EXPIRY_BELOW,
                            &(struct key_row){.id = row.id}, &row));
        if (row.id == 0 || is_full(&search, NEWEST_SHARE))
            break;
        if (row.ts > handled->ts || (row.ts == handled->ts && row.id > handled->id))
            TRY(add_if_due(&search, clocks, &row));
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

static enum err search_rows(struct search *search, const struct expiry_clocks *clocks,
                            uint64_t *again_ms)
{
    struct key_row row = {0};
    *again_ms = 0;
    for (uint32_t count = 1; count <= ROWS_MAX; count++) {
        TRY(key_tables_read(&search->state->tables, KEY_EXPIRY_NEXT,
                            &(struct key_row){.id = row.id, .ts = row.ts}, &row));
        if (row.id == 0)
            return ERR_NONE;
        if (row.ts > clocks->log_ts) {
            uint64_t wait_ms = max_u64((row.ts - clocks->log_ts) / 1000000, EXPIRY_STEP_MS);
            *again_ms = *again_ms != 0 ? *again_ms : wait_ms;
            return ERR_NONE;
        }
        *again_ms = EXPIRY_STEP_MS;
        TRY(add_if_due(search, clocks, &row));
        if (is_full(search, 1))
            break;
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    /* A limit was reached. Ask to be called again after 1 ms only if an expired key was found,
     * because otherwise the next call would just scan the same rows again. */
    *again_ms = search->deletions > 0;
    return search_newest(*search, clocks, &row);
}

enum err expiries_find(const struct collection *collection, struct state *state,
                       const struct expiry_clocks *clocks, struct expiry_batch *batch,
                       uint64_t *again_ms)
{
    struct search search = {.collection = collection, .state = state, .batch = batch};
    TRY(store_run(&state->store, "BEGIN")); /* the file is locked once for all reads */
    enum err err = search_rows(&search, clocks, again_ms);
    expiry_batch_finish(batch);
    enum err ended = store_run(&state->store, "COMMIT");
    return err != ERR_NONE ? err : ended;
}
