#include "storage/offline/salvage_ids.h"

#include "common/text.h"

#include <stdio.h>
#include <unistd.h>

static void drop_index(struct salvage_ids *ids)
{
    if (ids->loaded != 0)
        segment_index_close(&ids->index);
    ids->loaded = 0;
}

void salvage_ids_close(struct salvage_ids *ids)
{
    drop_index(ids);
    for (uint32_t i = 0; i < ids->count; i++) {
        bytes_free(ids->indexes[i].path);
        index_summary_close(&ids->indexes[i].summary);
    }
    bytes_free(ids->indexes);
    state_close(&ids->state);
    bytes_free(ids->home);
    *ids = (struct salvage_ids){0};
}

void salvage_ids_add_index(struct salvage_ids *ids, const char *segment_path)
{
    struct index_summary summary = {0};
    if (index_summary_read(segment_path, &summary) != ERR_NONE) {
        index_summary_close(&summary);
        return;
    }
    ids->indexes = bytes_resize(ids->indexes, ids->count + 1, sizeof *ids->indexes);
    ids->indexes[ids->count++] = (struct salvage_index){string_copy(segment_path), summary};
}

void salvage_ids_add_state(struct salvage_ids *ids, const char *home)
{
    struct state state = {0};
    struct apply_mark mark;
    char path[4096];
    snprintf(path, sizeof path, "%s/state.db", home);
    bool fine = access(path, F_OK) == 0 && state_open_reader(&state, path) == ERR_NONE &&
                state_read_mark(&state, &mark) == ERR_NONE && mark.index > ids->mark.index;
    if (!fine) {
        state_close(&state);
        return;
    }
    state_close(&ids->state);
    bytes_free(ids->home);
    ids->state = state;
    ids->mark = mark;
    ids->home = string_copy(home);
}

/* ---- find ------------------------------------------------------------------------------------ */

static enum err load_index(const struct salvage_index *file, struct segment_index *index)
{
    SCOPED(index_reader) reader = {0};
    TRY(index_reader_open(&reader, file->path, &file->summary));
    return index_reader_load(&reader, index);
}

static bool load(struct salvage_ids *ids, uint32_t slot)
{
    if (ids->loaded == slot + 1)
        return true;
    drop_index(ids);
    ids->loaded = slot + 1;
    if (load_index(&ids->indexes[slot], &ids->index) == ERR_NONE)
        return true;
    drop_index(ids);
    ids->indexes[slot].summary.last_index = 0; /* all but the summary is damaged: never try again */
    ids->indexes[slot].summary.next_id = ids->indexes[slot].summary.first_id;
    return false;
}

static enum salvage_id_result find_run(const struct segment_index *index, uint64_t log_index,
                                       uint64_t *id)
{
    uint32_t low = 0, high = index->run_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (index->runs[middle].index < log_index)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == index->run_count || index->runs[low].index != log_index)
        return SALVAGE_ID_NO_EFFECT;
    *id = index->runs[low].id;
    return SALVAGE_ID_FOUND;
}

enum salvage_id_result salvage_ids_find(struct salvage_ids *ids, uint64_t log_index, uint64_t *id)
{
    struct outcome outcome;
    for (uint32_t slot = 0; slot < ids->count; slot++) {
        const struct index_summary *summary = &ids->indexes[slot].summary;
        if (summary->first_index <= log_index && log_index <= summary->last_index &&
            load(ids, slot))
            return find_run(&ids->index, log_index, id);
    }
    if (ids->home == NULL || log_index > ids->mark.index ||
        state_find_outcome(&ids->state, log_index, &outcome) != ERR_NONE)
        return SALVAGE_ID_UNKNOWN;
    *id = outcome.first_id;
    return outcome.err == ERR_NONE ? SALVAGE_ID_FOUND : SALVAGE_ID_NO_EFFECT;
}

bool salvage_ids_lacks_outcome(struct salvage_ids *ids, const struct entry *entry)
{
    struct outcome outcome;
    return ids->home != NULL && entry->index <= ids->mark.index &&
           entry->ts >= ids->mark.outcome_floor &&
           state_find_outcome(&ids->state, entry->index, &outcome) == ERR_NOT_FOUND;
}

bool salvage_ids_hash(struct salvage_ids *ids, uint64_t id, uint8_t hash[HASH_SIZE])
{
    if (id == 0) {
        memset(hash, 0, HASH_SIZE);
        return true;
    }
    for (uint32_t slot = 0; slot < ids->count; slot++) {
        const struct index_summary *summary = &ids->indexes[slot].summary;
        bool has_hash = summary->first_id <= id + 1 && id < summary->next_id;
        if (has_hash && load(ids, slot)) {
            memcpy(hash, segment_index_hash(&ids->index, id), HASH_SIZE);
            return true;
        }
    }
    if (ids->home == NULL || id != ids->mark.last_id)
        return false;
    memcpy(hash, ids->mark.hash, HASH_SIZE);
    return true;
}
