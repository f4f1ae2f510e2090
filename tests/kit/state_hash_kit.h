/* state_hash_kit.h - one hash over all that state.db means: the same on every node at the same
 * applied index, and after a replay from record 1 (K6). */
#ifndef TESTS_KIT_STATE_HASH_KIT_H
#define TESTS_KIT_STATE_HASH_KIT_H

#include "storage/state/state.h"
#include "storage/state/state_tables.h"

/* Rows below the floor may linger in the file, and mean nothing. */
struct state_hash {
    struct hash_state hash;
    uint64_t floor;
};

static inline void hash_mark(struct state_hash *all, const struct apply_mark *mark)
{
    hash_add_u64(&all->hash, mark->index);
    hash_add_u64(&all->hash, mark->term);
    hash_add_u64(&all->hash, mark->ts);
    hash_add_u64(&all->hash, mark->last_id);
    hash_add_u64(&all->hash, mark->change_ts);
    hash_add_u64(&all->hash, mark->outcome_floor);
    hash_add_u64(&all->hash, mark->history);
    hash_add_u64(&all->hash, mark->bootstrapped);
    uint8_t settings[SETTINGS_COUNT * 8];
    size_t settings_size = settings_save(&mark->settings, settings);
    hash_add_u64(&all->hash, mark->first_id);
    hash_add_u64(&all->hash, mark->keep_index);
    hash_add(&all->hash, SPAN(mark->cut_hash, HASH_SIZE));
    hash_add_u64(&all->hash, mark->settings_index);
    hash_add(&all->hash, SPAN(settings, settings_size));
    if (mark->ttl_from_id != 0) {
        hash_add_u64(&all->hash, mark->ttl_from_id);
        hash_add_u64(&all->hash, mark->forgotten_id);
        hash_add_u64(&all->hash, mark->is_expiry_paused);
    }
    hash_add(&all->hash, SPAN(mark->cluster, sizeof mark->cluster));
    if (mark->parent != 0) {
        hash_add_u64(&all->hash, mark->parent);
        hash_add_u64(&all->hash, mark->fork_id);
    }
    if (mark->holders.count > 0)
        hash_add_sized(&all->hash, table_save(&holders_table, &mark->holders));
    if (mark->rules.count > 0)
        hash_add_sized(&all->hash, table_save(&rules_table, &mark->rules));
    if (mark->clients.count > 0)
        hash_add_sized(&all->hash, table_save(&clients_table, &mark->clients));
    hash_add(&all->hash, SPAN(mark->hash, sizeof mark->hash));
}

static inline enum err hash_tables(struct state_hash *all, struct store *store)
{
    static struct apply_tables tables;
    TRY(state_tables_read(store, &tables));
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++) {
        /* The recorded hashes have the validators before the consumers. */
        enum apply_table next = table == APPLY_TABLE_CONSUMERS    ? APPLY_TABLE_VALIDATORS
                                : table == APPLY_TABLE_VALIDATORS ? APPLY_TABLE_CONSUMERS
                                                                  : (enum apply_table)table;
        struct span rows = apply_tables_save(&tables, next);
        if (rows.size > 0)
            hash_add_sized(&all->hash, rows);
    }
    if (tables.consumer_set.count > 0)
        hash_add_u64(&all->hash, tables.consumer_set.checksum);
    return ERR_NONE;
}

static inline enum err hash_outcome(void *owner, const struct outcome *outcome)
{
    struct state_hash *all = owner;
    const char *kind = err_name(outcome->err);
    if (outcome->ts < all->floor)
        return ERR_NONE;
    hash_add_u64(&all->hash, outcome->index);
    hash_add(&all->hash, SPAN(outcome->txid, sizeof outcome->txid));
    hash_add_sized(&all->hash, SPAN_TEXT(kind));
    hash_add_u64(&all->hash, outcome->first_id);
    hash_add_u64(&all->hash, outcome->change_count);
    hash_add_u64(&all->hash, outcome->ts);
    hash_add_u64(&all->hash, outcome->body_hash);
    return ERR_NONE;
}

static inline enum err hash_tag(void *owner, struct span tag, const struct state_tag *known)
{
    struct state_hash *all = owner;
    hash_add_sized(&all->hash, tag);
    hash_add_u64(&all->hash, known->first);
    hash_add_u64(&all->hash, known->last);
    hash_add_u64(&all->hash, known->count);
    return ERR_NONE;
}

static inline enum err hash_keys(struct state_hash *all, struct state_keys *keys)
{
    struct span key;
    struct state_key row;
    TRY(state_keys_scan_begin(keys, (struct span){0}, (struct state_keys_skip){0}));
    for (;;) {
        TRY(state_keys_scan_next(keys, &key, &row));
        if (key.size == 0)
            return ERR_NONE;
        hash_add_sized(&all->hash, key);
        hash_add_u64(&all->hash, row.id);
        hash_add_u64(&all->hash, row.removed);
        hash_add_sized(&all->hash, row.row);
    }
}

/* ERR_CORRUPT, ERR_IO: the file cannot be read. */
MUST_USE static inline enum err state_hash_of(struct state *state, uint8_t hash[HASH_SIZE])
{
    struct state_hash all;
    struct apply_mark mark;
    TRY(state_read_mark(state, &mark));
    all.floor = mark.outcome_floor;
    hash_begin(&all.hash);
    hash_mark(&all, &mark);
    TRY(hash_tables(&all, &state->store));
    TRY(state_walk_outcomes(state, 0, hash_outcome, &all));
    TRY(state_walk_tags(state, SPAN(NULL, 0), hash_tag, &all));
    TRY(hash_keys(&all, &state->keys));
    hash_end(&all.hash, hash);
    return ERR_NONE;
}

#endif
