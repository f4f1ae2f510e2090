#include "storage/maintenance/retention_plan.h"

#include "common/log.h"

enum { NS_PER_S = 1000000000 };

/* ---- bytes ----------------------------------------------------------------------------------- */

static void collect_sizes(struct segment_set *segments, struct retention_facts *facts,
                          struct retention_segment *sizes)
{
    bool sealed = true;
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        struct segment_handle *handle = segments->handles[slot];
        uint64_t bytes = segment_set_bytes_of(handle), first, next;
        facts->bytes += bytes;
        sealed = sealed && handle->indexed && slot + 1 < segments->count;
        segment_set_ids(segments, handle, &first, &next);
        if (sealed)
            sizes[facts->segment_count++] = (struct retention_segment){handle->last, next, bytes};
    }
}

/* ---- the cut --------------------------------------------------------------------------------- */

/* Moves the cut to the first change of a put: the hash chain can begin only with a whole entry. */
static enum err align(struct segment_set *segments, struct retention_cut *cut)
{
    struct index_lookup lookup;
    uint64_t at;
    uint32_t ordinal;
    if (cut->first_id > segments->last_id || cut->first_id <= segments->first_id)
        return ERR_NONE;
    struct segment_handle *handle = segment_set_find_id(segments, cut->first_id);
    if (handle == NULL)
        return ERR_CORRUPT;
    TRY(segment_set_lookup(segments, handle, &lookup));
    TRY(index_lookup_find(&lookup, cut->first_id, &at, &ordinal));
    cut->first_id -= ordinal;
    if (cut->first_id < segments->first_id)
        cut->first_id = segments->first_id;
    return ERR_NONE;
}

/* Logs the holders that lose changes: they have expired, or the limit in bytes overrides them. */
static void log_lost_holders(const struct holders *holders, uint64_t first_id, uint64_t ts)
{
    for (uint64_t slot = 0; slot < holders->count; slot++) {
        const struct holder *holder = &holders->at[slot];
        if (holder->from >= first_id)
            continue;
        char name[HOLDER_NAME_MAX + 1] = {0};
        memcpy(name, holder->name, HOLDER_NAME_MAX);
        log_warn(holder->until > ts ? "holder_overridden" : "holder_expired",
                 kv_text("holder", name), kv_u64("from", holder->from),
                 kv_u64("first_id", first_id));
    }
}

/* The same for scopes of checkpoints, which stay in their table: each is logged once. */
static void log_lost_scopes(const struct checkpoints *table, uint64_t old_first_id,
                            uint64_t first_id, uint64_t ts)
{
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct checkpoint_scope *scope = &table->at[slot];
        if (scope->hold_from < old_first_id || scope->hold_from >= first_id)
            continue;
        char name[CHECKPOINT_SCOPE_MAX + 1] = {0};
        memcpy(name, scope->name, CHECKPOINT_SCOPE_MAX);
        log_warn(scope->hold_until > ts ? "checkpoint_overridden" : "checkpoint_expired",
                 kv_text("scope", name), kv_u64("from", scope->hold_from),
                 kv_u64("first_id", first_id));
    }
}

/* Only those that hold the log: the others know that it may be cut. */
static void log_lost_consumers(const struct apply_tables *tables, uint64_t old_first_id,
                               uint64_t first_id, uint64_t ts)
{
    SCOPED(consumer_set) copy = {0};
    const struct consumer_set *set = apply_tables_consumers(tables, &copy);
    for (uint32_t slot = 0; (slot = consumer_set_next_hold(set, slot, ts)) < set->count; slot++) {
        const struct consumer_row consumer = consumer_set_at(set, slot);
        if (consumer.position + 1 < old_first_id || consumer.position + 1 >= first_id)
            continue;
        char name[CONSUMER_LONG_NAME_MAX + 1] = {0};
        memcpy(name, consumer.name.data, consumer.name.size);
        log_warn("consumer_overridden", kv_text("consumer", name),
                 kv_u64("position", consumer.position), kv_u64("first_id", first_id));
    }
}

/* The first change that a holder or one of the tables needs; 0: none does. */
static uint64_t first_held(const struct apply_mark *at, const struct apply_tables *tables,
                           uint64_t ts)
{
    uint64_t holder = holders_floor(&at->holders, ts);
    uint64_t other = apply_tables_floor(tables, ts, at->first_id);
    return holder == 0 || (other != 0 && other < holder) ? other : holder;
}

/* Finds the first changes that are kept by age and by the rules of tags. */
static enum err search_kept(struct segment_set *segments, struct retention_tags *tags,
                            const struct apply_mark *at, const struct retention_time *now,
                            struct retention_facts *facts)
{
    uint64_t age_ns = at->settings.min_age_s * NS_PER_S;
    if (age_ns > 0)
        TRY(retention_age_find(segments, now, age_ns, &facts->young_id));
    if (age_ns == 0 && at->settings.min_records == 0)
        return ERR_NONE; /* nothing is cut by age or number */
    return retention_tags_find(tags, segments, &at->rules, now, &facts->rule_id);
}

/* Keeps everything if a part of the log cannot be read. The limit in bytes still holds: a full disk
 * cannot wait for a repair. */
static enum err find_kept(struct segment_set *segments, struct retention_tags *tags,
                          const struct apply_mark *at, const struct retention_time *now,
                          struct retention_facts *facts)
{
    enum err err = search_kept(segments, tags, at, now, facts);
    if (err != ERR_NONE)
        facts->young_id = facts->rule_id = at->first_id;
    return err;
}

static enum err decide(struct segment_set *segments, const struct retention_facts *facts,
                       struct retention_cut *cut, struct bytes *body)
{
    retention_compute(facts, cut);
    TRY(align(segments, cut));
    if (!retention_is_worthwhile(facts, cut))
        return ERR_NONE;
    TRY(segment_set_hash(segments, cut->first_id - 1, cut->hash));
    retention_encode(cut, body);
    return ERR_NONE;
}

enum err retention_plan_cut(struct segment_set *segments, struct retention_tags *tags,
                            const struct apply_mark *at, const struct apply_tables *tables,
                            const struct message_may_cut *request, struct bytes *body)
{
    struct retention_cut cut = {.settings_index = at->settings_index};
    const struct retention_time now = {request->ts, request->log_ts > request->ts ? request->log_ts
                                                                                  : request->ts};
    struct retention_facts facts = {
        .settings = &at->settings,
        .first_id = at->first_id,
        .last_id = at->last_id,
        .hold_id = first_held(at, tables, now.log),
        .keep_index = at->keep_index,
        .last_index = request->last_index,
        .live_index = request->live_index,
        .down_index = request->down_index,
        .needed_entries = request->needed_entries,
    };
    enum err read_err = find_kept(segments, tags, at, &now, &facts);
    struct retention_segment *sizes = bytes_zeroed(segments->count + 1, sizeof *sizes);
    collect_sizes(segments, &facts, sizes);
    facts.segments = sizes;
    enum err err = ERR_NONE;
    if (retention_compute_erasure(&facts, &at->erasure, now.log, &cut))
        retention_encode(&cut, body);
    else
        err = decide(segments, &facts, &cut, body);
    if (err == ERR_NONE && body->size > 0) {
        log_lost_holders(&at->holders, cut.first_id, now.log);
        log_lost_scopes(&tables->checkpoints, at->first_id, cut.first_id, now.log);
        log_lost_consumers(tables, at->first_id, cut.first_id, now.log);
    }
    bytes_free(sizes);
    return err != ERR_NONE ? err : read_err;
}
