/* checkpoints.c - checkpointers without files, and consumers with a place: their records, for which
 * nobody waits, and the rule that no cut passes a hold. */
#include "protocol/log/entry.h"
#include "storage/apply/retention.h"
#include "tests/sim/world.h"

#include <stdio.h>

static const char *const scopes[] = {"*", "red", "path/*"};
static const char *const names[] = {"one", "two"};

static const struct checkpoint_scope *find(const struct checkpoints *table, const char *name)
{
    for (uint64_t slot = 0; slot < table->count; slot++)
        if (strcmp(table->at[slot].name, name) == 0)
            return &table->at[slot];
    return NULL;
}

static void make_start(struct world *world, const struct apply_mark *at,
                       struct checkpoint_record *record)
{
    record->start = at->last_id - world_chance(world, at->last_id < 3 ? at->last_id : 3);
    record->takeover_s = 1 + world_chance(world, 3);
    record->exact = at->settings.feature_level >= SETTINGS_LEVEL_LOST_TAGS;
    record->hold_s = world_chance(world, 10);
}

static void make_end(struct world *world, const struct checkpoint_scope *known, struct span history,
                     struct checkpoint_record *record)
{
    static const uint8_t hash[HASH_SIZE] = {7};
    record->end = world_chance(world, 5) > 0 ? known->build_id : known->newest.id;
    record->newest = record->end;
    record->history = history;
    record->url = SPAN("http://a", 8);
    record->bytes = 1;
    record->sha256 = record->hash = SPAN(hash, HASH_SIZE);
    record->hold_s = world_chance(world, 10);
}

/* A consumer sends its place, which may be older than its last one. */
static void make_place(struct world *world, const struct apply_mark *at, struct span history,
                       struct bytes *body)
{
    uint64_t most = at->last_id < 20 ? at->last_id : 20;
    consumer_reports_encode(
        &(struct consumer_report){.name = SPAN_TEXT(names[world_chance(world, COUNT_OF(names))]),
                                  .history = history,
                                  .position = at->last_id - world_chance(world, most),
                                  .hold_s = world_chance(world, 5),
                                  .move = world_chance(world, 10) == 0},
        body);
}

static void make_record(struct world *world, const struct apply *apply, struct span history,
                        struct bytes *body)
{
    const char *scope = scopes[world_chance(world, COUNT_OF(scopes))];
    const struct checkpoint_scope *known = find(&apply->tables.checkpoints, scope);
    struct checkpoint_record record = {
        .scope = SPAN_TEXT(scope), .by = SPAN_TEXT(names[world_chance(world, COUNT_OF(names))])};
    record.after = known != NULL ? known->newest.id : 0;
    bool drops = known != NULL && world_chance(world, 20) == 0;
    if (drops)
        record.drop = world_chance(world, 2) * known->newest.id; /* 0: the whole scope */
    else if (known != NULL && known->build_id != 0 && world_chance(world, 3) > 0)
        make_end(world, known, history, &record);
    else
        make_start(world, &apply->at, &record);
    checkpoint_record_encode(&record, body);
}

void checkpoints_step(struct world *world, uint32_t at)
{
    SCOPED(bytes) body = {0};
    const struct node *node = &world->nodes[at];
    const struct apply *apply = &node->store.apply_thread.apply;
    if (!node->up || node_paused(world, at) || !apply->limits.conditional || apply->at.last_id == 0)
        return;
    char history[17];
    snprintf(history, sizeof history, "%016llx", (unsigned long long)apply->at.history);
    bool is_place = world_chance(world, 3) == 0;
    if (is_place)
        make_place(world, &apply->at, SPAN_TEXT(history), &body);
    else
        make_record(world, apply, SPAN_TEXT(history), &body);
    enum entry_kind kind = is_place ? ENTRY_CONSUMER : ENTRY_CHECKPOINT;
    node_propose_entry(world, at, (struct entry){.kind = kind, .body = bytes_span(&body)});
}

static bool is_passed(uint64_t needed, uint64_t before, uint64_t after)
{
    return needed >= before && needed < after;
}

static bool passes_checkpoint(const struct checkpoint_scope *scope, uint64_t ts, uint64_t before,
                              uint64_t after)
{
    bool is_held = scope->hold_until > ts, is_built = scope->build_until > ts;
    bool has_one = scope->newest.id != 0;
    return (is_held && (is_passed(scope->hold_from, before, after) ||
                        (has_one && is_passed(scope->newest.id + 1, before, after)))) ||
           (is_built && is_passed(scope->build_id + 1, before, after));
}

void checkpoints_check_cut(struct world *world, uint32_t at, const struct entry *entry,
                           uint64_t before)
{
    const struct apply *apply = &world->nodes[at].store.apply_thread.apply;
    const struct checkpoints *checkpoints = &apply->tables.checkpoints;
    SCOPED(consumer_set) copy = {0};
    const struct consumer_set *consumers = apply_tables_consumers(&apply->tables, &copy);
    uint64_t after = apply->at.first_id;
    bool passes = false;
    struct retention_cut cut;
    if (retention_decode(entry->body, &cut) == ERR_NONE && cut.by_bytes)
        return;
    for (uint64_t slot = 0; slot < checkpoints->count; slot++)
        passes = passes || passes_checkpoint(&checkpoints->at[slot], entry->ts, before, after);
    for (uint32_t slot = 0; slot < consumers->count; slot++) {
        struct consumer_row consumer = consumer_set_at(consumers, slot);
        passes = passes || (consumer.acked + consumer.hold_s * 1000000000 > entry->ts &&
                            is_passed(consumer.position + 1, before, after));
    }
    if (passes)
        world_violated(world, "I27: the cut at index %llu from %llu to %llu passes a hold",
                       (unsigned long long)entry->index, (unsigned long long)before,
                       (unsigned long long)after);
}
