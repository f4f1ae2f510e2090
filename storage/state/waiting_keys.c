#include "storage/state/waiting_keys.h"

#include "common/clock.h"
#include "protocol/wire.h"
#include "storage/apply/apply_inheritance.h"
#include "storage/state/prefetch.h"

/* No put is applied while these are read. */
enum { KEYS_MAX = 1024, ENTRIES_MAX = 1024, LOOKUP_KEYS_MAX = 4096 };

static bool was_slow(const struct state_source *source)
{
    enum { MOMENT_US = 1000000 };
    return source->slow_us != 0 && clock_now_us() - source->slow_us < MOMENT_US;
}

static bool prefetch(struct state_source *source, const struct string_table *keys)
{
    const struct prefetch_parts parts = prefetch_parts_of_keys(keys);
    if (!prefetch_is_needed(&source->state, &parts))
        return false;
    prefetch_run(&source->state, &parts);
    source->slow_us = clock_now_us();
    return true;
}

static void add_keys(const struct apply *apply, struct span record, struct string_table *keys)
{
    const struct change_limits limits = apply_inheritance_limits(apply);
    struct entry entry;
    struct change_walk walk;
    uint32_t count;
    if (entry_decode(record, &entry) != ERR_NONE || entry.kind != ENTRY_DATA ||
        change_body_check(entry.body, CHANGE_PUT, &limits, &count, NULL) != ERR_NONE)
        return;
    change_walk_begin(&walk, entry.body);
    for (struct change change; change_walk_next(&walk, &change);)
        if (change.key.size > 0)
            (void)string_table_add(keys, change.key);
}

uint64_t waiting_keys_of_entries(struct state_source *source, const struct apply *apply,
                                 const struct apply_queue *queue, uint64_t target)
{
    if (!was_slow(source))
        return target;
    SCOPED(string_table) keys = {0};
    struct span record;
    uint64_t last = apply->at.index;
    memcpy(keys.key, apply->hash_key, sizeof keys.key);
    for (; last < min_u64(target, apply->at.index + ENTRIES_MAX) && keys.count < KEYS_MAX &&
           apply_queue_record(queue, last + 1, &record);
         last++)
        add_keys(apply, record, &keys);
    return prefetch(source, &keys) ? last : target;
}

void waiting_keys_of_lookup(struct state_source *source, const struct apply *apply,
                            struct span keys)
{
    if (!was_slow(source))
        return;
    SCOPED(string_table) names = {0};
    memcpy(names.key, apply->hash_key, sizeof names.key);
    for (struct wire_value key;
         names.count < LOOKUP_KEYS_MAX && wire_next(&keys, &key) && key.kind == WIRE_TEXT;)
        (void)string_table_add(&names, key.bytes);
    (void)prefetch(source, &names);
}
