#include "storage/state/index_rebuild.h"

#include "common/log.h"

struct index_rebuild {
    struct segment_set *segments;
    struct bytes records, links;
    struct span rest;
    struct span record; /* empty: none yet */
    uint64_t first_id;  /* first change kept */
    /* Where an index can begin that includes trimmed changes; NULL once one has begun. */
    const struct past_base *base;
};

/* Makes the record at `index` the present one. Records are read in order, about 1 MiB at a time. */
static enum err find_record(struct index_rebuild *rebuild, uint64_t index)
{
    for (bool again = true;; again = false) {
        while (entry_next(&rebuild->rest, &rebuild->record)) {
            if (entry_index_of(rebuild->record) == index)
                return ERR_NONE;
        }
        if (!again)
            return ERR_CORRUPT;
        bytes_clear(&rebuild->records);
        TRY(segment_set_read(rebuild->segments, index, UINT64_MAX, MiB(1), &rebuild->records));
        rebuild->rest = bytes_span(&rebuild->records);
    }
}

/* Computes the hashes of the changes of an entry again. The previous change of each tag is not
 * known any more. */
static void compute_links(struct index_rebuild *rebuild, const struct entry *entry, uint64_t id)
{
    uint64_t unknown[CHANGE_TAGS_MAX];
    uint8_t hash[HASH_SIZE];
    struct change_walk walk;
    struct change change;
    memset(unknown, 0xff, sizeof unknown);
    memcpy(hash, rebuild->segments->last_hash, HASH_SIZE);
    bytes_clear(&rebuild->links);
    change_walk_begin(&walk, entry->body);
    for (; change_walk_next(&walk, &change); id++) {
        change_hash(hash, id, change_ts(&change, entry->ts), &change, hash);
        effect_link_append(&rebuild->links, hash, unknown, (uint16_t)change.tags.count);
    }
}

/* Reads of the past need the trimmed changes of the oldest segment, as far as its base is known. */
static void begin_at_base(struct index_rebuild *rebuild, const struct outcome *outcome)
{
    const struct past_base *base = rebuild->base;
    if (base == NULL || outcome->first_id < base->next_id)
        return;
    rebuild->base = NULL;
    if (outcome->first_id != base->next_id || base->next_id >= rebuild->first_id)
        return;
    rebuild->segments->last_id = base->next_id - 1;
    memcpy(rebuild->segments->last_hash, base->hash, HASH_SIZE);
}

static enum err add_changes(void *owner, const struct outcome *outcome)
{
    struct index_rebuild *rebuild = owner;
    struct entry entry;
    if (outcome->err != ERR_NONE || outcome->change_count == 0)
        return ERR_NONE; /* an error, or settings */
    begin_at_base(rebuild, outcome);
    if (outcome->first_id <= rebuild->segments->last_id && outcome->first_id < rebuild->first_id)
        return ERR_NONE; /* it was cut */
    enum err err = find_record(rebuild, outcome->index);
    if (err != ERR_NONE)
        return err == ERR_NOT_FOUND || err == ERR_TRUNCATED ? ERR_CORRUPT : err;
    if (entry_decode(rebuild->record, &entry) != ERR_NONE || !entry_is_write(entry.kind))
        return ERR_CORRUPT;
    struct effect effect = outcome_to_effect(outcome);
    compute_links(rebuild, &entry, effect.first_id);
    effect.links = bytes_span(&rebuild->links);
    effect.body = entry.body;
    return segment_set_add_changes(rebuild->segments, &effect);
}

/* Finds the first log index to read. Before it are only segments with an .index file, and the last
 * of them says which change comes next; without one, the first change is the first that was not
 * cut. */
static uint64_t find_start(struct segment_set *segments, const struct apply_mark *at)
{
    segments->last_id = at->first_id - 1;
    memcpy(segments->last_hash, at->cut_hash, HASH_SIZE);
    const struct segment_handle *open = segment_set_first_unindexed(segments), *before = NULL;
    for (uint32_t slot = 0; slot < segments->count && segments->handles[slot] != open; slot++)
        before = segments->handles[slot];
    if (before != NULL) {
        segments->last_id = before->summary.next_id - 1;
        memcpy(segments->last_hash, before->summary.last_hash, HASH_SIZE);
    }
    return open != NULL ? open->first : UINT64_MAX;
}

enum err index_rebuild(struct segment_set *segments, struct state *state,
                       const struct apply_mark *at, const struct past_base *base)
{
    if (at->index == 0)
        return ERR_NONE;
    segments->first_id = at->first_id;
    memcpy(segments->cut_hash, at->cut_hash, HASH_SIZE);
    struct index_rebuild rebuild = {.segments = segments, .first_id = at->first_id};
    uint64_t from = find_start(segments, at);
    if (segments->count > 0 && !segments->handles[0]->indexed)
        rebuild.base = base;
    enum err err = ERR_NONE;
    if (from <= at->index) {
        err = state_walk_outcomes(state, from, add_changes, &rebuild);
    } else { /* all that is applied has an .index file */
        segments->last_id = at->last_id;
        memcpy(segments->last_hash, at->hash, HASH_SIZE);
    }
    bytes_close(&rebuild.records);
    bytes_close(&rebuild.links);
    TRY(err);
    segment_set_advance(segments, at->index);
    bool sound =
        segments->last_id == at->last_id && memcmp(segments->last_hash, at->hash, HASH_SIZE) == 0;
    log_info("index_rebuilt", kv_u64("from", from), kv_u64("applied", at->index),
             kv_u64("last_id", segments->last_id));
    return sound ? ERR_NONE : ERR_CORRUPT;
}
