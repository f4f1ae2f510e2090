#include "storage/offline/salvage_dump.h"

#include "common/clock.h"
#include "protocol/export/dump_mode.h"
#include "storage/state/state_load.h"

#include <inttypes.h>

/* ---- write ----------------------------------------------------------------------------------- */

static void flush(struct salvage_dump *dump)
{
    struct bytes *text = &dump->text;
    if (text->size > 0 && fwrite(text->data, 1, text->size, dump->out) != text->size)
        dump->failed = true;
    bytes_clear(text);
}

static void write_change(struct salvage_dump *dump, const struct dump_position *position,
                         const struct change *change)
{
    dump_mode_restrict(dump->out, change, &dump->has_warned);
    dump->format->append(position, change, &dump->text);
    dump->changes++;
    flush(dump);
}

/* ---- gaps ------------------------------------------------------------------------------------ */

/* Counts the next record, and reports the entries that are missing before it. */
static void count_record(struct salvage_dump *dump, uint64_t index)
{
    if (index > dump->last_index + 1) {
        fprintf(stderr, "missing: log entries %" PRIu64 " to %" PRIu64 "\n", dump->last_index + 1,
                index - 1);
        dump->missing_records += index - 1 - dump->last_index;
    }
    dump->last_index = index;
    dump->records++;
}

/* Log time identifies an entry. True: its changes were already written without id. */
static bool was_without_id(const struct salvage_dump *dump, uint64_t ts)
{
    size_t low = 0, high = dump->without_id_ts.size / sizeof ts;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        uint64_t at = load_u64(dump->without_id_ts.data + middle * sizeof at);
        if (at == ts)
            return true;
        if (at < ts)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* Writes the changes between two ids that state.db has, and returns their number. */
static uint64_t write_kept(struct salvage_dump *dump, uint64_t after, uint64_t below)
{
    struct span row;
    uint64_t count = 0;
    while (salvage_keys_next(dump->keys, after, below, &row)) {
        struct dump_position position;
        struct change change;
        if (change_row_decode(row, &position.id, &position.ts, &position.hash, &change) !=
                ERR_NONE ||
            was_without_id(dump, position.ts) ||
            salvage_ids_is_forgotten(dump->ids, change.key, position.id))
            continue;
        write_change(dump, &position, &change);
        count++;
    }
    return count;
}

static void report_gap(struct salvage_dump *dump, uint64_t after, uint64_t below)
{
    uint64_t kept = write_kept(dump, after, below), missing = below - 1 - after - kept;
    dump->kept += kept;
    dump->missing_changes += missing;
    if (missing > 0)
        fprintf(stderr, "missing: changes %" PRIu64 " to %" PRIu64 "%s\n", after + 1, below - 1,
                kept > 0 ? ", except the newest ones of their keys" : "");
}

static uint64_t last_id(const struct salvage_dump *dump)
{
    return dump->first_id == 0 ? 0 : dump->last_id;
}

/* Counts the change `id`, after the gap before it. */
static void count_id(struct salvage_dump *dump, uint64_t id)
{
    if (id > last_id(dump) + 1)
        report_gap(dump, last_id(dump), id);
    if (dump->first_id == 0)
        dump->first_id = id;
    dump->last_id = id;
}

static void write_with_id(struct salvage_dump *dump, uint64_t id, uint64_t ts, const uint8_t *hash,
                          const struct change *change)
{
    struct dump_position position = {.id = id, .ts = ts};
    count_id(dump, id);
    dump->has_hash = hash != NULL;
    if (hash != NULL) {
        memcpy(dump->hash, hash, HASH_SIZE);
        position.hash = SPAN(hash, HASH_SIZE);
    }
    write_change(dump, &position, change);
}

/* ---- while nothing is missing ---------------------------------------------------------------- */

static enum err find_outcome(void *owner, uint64_t index, struct outcome *out)
{
    struct salvage_dump *dump = owner;
    const struct outcome *outcome = pending_outcomes_find(&dump->pending, index);
    if (outcome == NULL)
        return dump->from_state ? state_find_outcome(&dump->ids->state, index, out) : ERR_CORRUPT;
    *out = *outcome;
    return ERR_NONE;
}

static enum err find_key(void *owner, struct span key, struct key_version *version,
                         struct texts *tags)
{
    struct salvage_dump *dump = owner;
    return state_load_key(&dump->ids->state, key, version, tags);
}

static enum err walk_keys(void *owner, struct span from, key_visitor *visit, void *visitor)
{
    struct salvage_dump *dump = owner;
    return state_load_keys(&dump->ids->state, from, visit, visitor);
}

static enum err find_tag(void *owner, struct span tag, uint64_t *id)
{
    struct salvage_dump *dump = owner;
    return state_load_tag(&dump->ids->state, tag, id);
}

static void write_effect(struct salvage_dump *dump, const struct effect *effect)
{
    struct effect_changes changes;
    effect_changes_begin(&changes, effect);
    while (effect_changes_next(&changes))
        write_with_id(dump, changes.id, changes.ts, changes.link.hash, &changes.change);
}

static void take_effects(struct salvage_dump *dump, uint64_t index)
{
    struct span rest = bytes_span(&dump->effects);
    struct effect effect;
    while (effect_next(&rest, &effect)) {
        if (effect_is_outcome(&effect, index)) {
            struct outcome outcome = outcome_from_effect(&effect);
            pending_outcomes_add(&dump->pending, &outcome);
        }
        if (effect_has_changes(&effect))
            write_effect(dump, &effect);
        else
            dump->no_effect++;
    }
}

static bool apply_record(struct salvage_dump *dump, const struct entry *entry)
{
    struct apply_source source = {find_outcome, dump, dump->from_state ? find_key : NULL,
                                  dump->from_state ? walk_keys : NULL,
                                  dump->from_state ? find_tag : NULL};
    bytes_clear(&dump->effects);
    dump->apply.ignores_lost_tags = true;
    if (apply_entry(&dump->apply, entry, &source, &dump->effects) != ERR_NONE)
        return false;
    take_effects(dump, entry->index);
    return true;
}

/* ---- after a gap ----------------------------------------------------------------------------- */

/* Copies the change hash at id - 1; false: unknown. */
static bool hash_before(struct salvage_dump *dump, uint64_t id, uint8_t hash[HASH_SIZE])
{
    if (dump->has_hash && dump->last_id + 1 == id) {
        memcpy(hash, dump->hash, HASH_SIZE);
        return true;
    }
    return salvage_ids_hash(dump->ids, id - 1, hash);
}

static void write_by_ids(struct salvage_dump *dump, uint64_t id, uint64_t ts,
                         const struct change *change)
{
    uint8_t hash[HASH_SIZE], known[HASH_SIZE];
    bool has_hash = hash_before(dump, id, hash);
    if (has_hash)
        change_hash(hash, id, ts, change, hash);
    bool is_known = salvage_ids_hash(dump->ids, id, known);
    if (has_hash && is_known && memcmp(hash, known, HASH_SIZE) != 0)
        has_hash = is_known = false; /* one of them is wrong: write none */
    dump->without_hash += !has_hash && !is_known;
    write_with_id(dump, id, ts, has_hash ? hash : is_known ? known : NULL, change);
}

/* True if an earlier entry had this txid and qualifier. Records the pair. */
static bool was_seen(struct salvage_dump *dump, const struct entry *entry, uint64_t qualifier)
{
    uint64_t fingerprint = outcomes_fingerprint(&dump->seen, entry->txid) ^ qualifier, index;
    uint32_t cursor = 0;
    if (outcomes_next(&dump->seen, fingerprint, &cursor, &index))
        return true;
    outcomes_add(&dump->seen, fingerprint, entry->index, entry->ts);
    return false;
}

/* True if an earlier write or abort has the same txid, and the same scope or body. */
static bool is_duplicate(struct salvage_dump *dump, const struct entry *entry)
{
    bool has_scope = was_seen(dump, entry, entry->scope);
    bool has_body =
        entry->kind == ENTRY_DATA && was_seen(dump, entry, change_body_hash(entry->body, true));
    return has_scope || has_body;
}

static void write_without_id(struct salvage_dump *dump, uint64_t ts, const struct change *change)
{
    struct dump_position position = {
        .id = change->id, .ts = change_ts(change, ts), .hash = change->hash};
    if (change->id != 0) /* imported: the change itself contains its id */
        count_id(dump, change->id);
    if (change->id == 0) {
        dump->without_id++;
        bytes_append(&dump->without_id_ts, &ts, sizeof ts);
    }
    write_change(dump, &position, change);
}

/* Writes the changes of an entry that apply cannot take. */
static void write_entry(struct salvage_dump *dump, const struct entry *entry)
{
    struct change_walk walk;
    struct change change;
    uint64_t id = last_id(dump) + 1;
    enum salvage_id_result result = salvage_ids_find(dump->ids, entry->index, &id);
    bool is_body = effect_changes_is_body(entry);
    bool is_late = entry->deadline != 0 && entry->ts > entry->deadline;
    bool is_stale = result == SALVAGE_ID_UNKNOWN && salvage_ids_lacks_outcome(dump->ids, entry) &&
                    (change_body_terms(entry->body).inherit.size > 0 ||
                     salvage_ids_has_intact_state(dump->ids));
    /* An entry with ids took effect even if its txid was seen: the earlier copy was stale. */
    if (!is_body || is_late || is_stale || result == SALVAGE_ID_NO_EFFECT ||
        (is_duplicate(dump, entry) && result != SALVAGE_ID_FOUND)) {
        dump->no_effect++;
        return;
    }
    change_walk_begin(&walk, entry->body);
    while (change_walk_next(&walk, &change)) {
        change.writer = change_writer(entry->writer);
        change.unchecked = (entry->flags & ENTRY_UNCHECKED) != 0;
        if (result == SALVAGE_ID_FOUND)
            write_by_ids(dump, id++, change_ts(&change, entry->ts), &change);
        else
            write_without_id(dump, entry->ts, &change);
    }
}

/* If state.db ends right before the entry, apply can go on from there. */
static void resume(struct salvage_dump *dump, uint64_t index)
{
    struct salvage_ids *ids = dump->ids;
    struct state reader = {0};
    uint8_t key[HASH_KEY_SIZE];
    if (ids->home == NULL || index != ids->mark.index + 1)
        return;
    random_fill(key, sizeof key);
    apply_close(&dump->apply);
    apply_open(&dump->apply, key);
    dump->exact = state_load_from(ids->home, &reader, &dump->apply) == ERR_NONE;
    dump->from_state = dump->exact;
    state_close(&reader);
}

/* ---- public functions ------------------------------------------------------------------------ */

void salvage_dump_open(struct salvage_dump *dump, struct salvage_ids *ids,
                       struct salvage_keys *keys, const struct dump_format *format, FILE *out)
{
    uint8_t key[HASH_KEY_SIZE];
    random_fill(key, sizeof key);
    dump->out = out;
    dump->format = format;
    format->begin(&dump->text);
    dump->ids = ids;
    dump->keys = keys;
    dump->exact = dump->has_hash = true;
    apply_open(&dump->apply, key);
    outcomes_open(&dump->seen, key);
}

void salvage_dump_end(struct salvage_dump *dump)
{
    uint64_t last = salvage_keys_last(dump->keys), applied = dump->ids->mark.last_id;
    last = applied > last ? applied : last;
    if (last > last_id(dump)) /* the end of the log is missing */
        report_gap(dump, last_id(dump), last + 1);
    dump->format->end(dump->changes, &dump->text);
    flush(dump);
}

void salvage_dump_close(struct salvage_dump *dump)
{
    apply_close(&dump->apply);
    pending_outcomes_close(&dump->pending);
    outcomes_close(&dump->seen);
    bytes_close(&dump->effects);
    bytes_close(&dump->text);
    bytes_close(&dump->without_id_ts);
    *dump = (struct salvage_dump){0};
}

void salvage_dump_record(struct salvage_dump *dump, struct span record)
{
    struct entry entry;
    count_record(dump, entry_index_of(record));
    if (entry_decode(record, &entry) != ERR_NONE) {
        dump->exact = false;
        return;
    }
    dump->exact = dump->exact && entry.index == dump->apply.at.index + 1;
    if (!dump->exact)
        resume(dump, entry.index);
    if (dump->exact && apply_record(dump, &entry))
        return;
    dump->exact = false;
    if (entry_is_write(entry.kind))
        write_entry(dump, &entry);
    else if (entry.kind == ENTRY_ABORT)
        dump->no_effect += is_duplicate(dump, &entry);
}
