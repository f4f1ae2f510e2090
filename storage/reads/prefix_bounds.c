#include "storage/reads/prefix_bounds.h"

#include "storage/index/filter_scan.h"

enum { SEARCHES_MAX = 131072, SEARCH_BYTES_MAX = 16 << 20 };
enum { FEW_KEYS = 16, FEW_CHANGES = 256 };

enum search_phase { SEARCH_LOG, SEARCH_KEYS, SEARCH_DONE };

struct prefix_search {
    enum search_phase phase;
    uint64_t bound;
    uint64_t newest_key; /* in SEARCH_KEYS, the highest change id of the keys scanned so far */
    struct bytes after;

    /* `id` is the last change id that a search by prefix_bounds_newest() or find_newest_of_few()
     * covers. The other two fields hold the previous result of prefix_bounds_newest(): among the
     * changes up to `known_id`, the newest under the prefix was `known_newest`. */
    uint64_t id, known_id, known_newest;
};

/* Returns the cached search with this name, or adds a copy of `fresh` to the cache. */
static struct prefix_search *search_of(struct prefix_bounds *bounds, struct span name,
                                       const struct prefix_search *fresh)
{
    const struct state_buffer *buffer = &bounds->service->writer->buffer;
    if (bounds->history != buffer->at.history || bounds->searches.count == SEARCHES_MAX ||
        bounds->searches.texts.size > SEARCH_BYTES_MAX) {
        prefix_bounds_close(bounds);
        bounds->history = buffer->at.history;
        memcpy(bounds->searches.key, buffer->key, sizeof bounds->searches.key);
    }
    uint32_t known = bounds->searches.count;
    uint32_t number = string_table_add(&bounds->searches, name);
    if (number == bounds->capacity) {
        bounds->capacity = bounds->capacity > 0 ? bounds->capacity * 2 : 16;
        bounds->at = bytes_resize(bounds->at, bounds->capacity, sizeof *bounds->at);
    }
    if (number == known)
        bounds->at[number] = *fresh;
    return &bounds->at[number];
}

static enum err search_log(struct read_service *service, struct span prefix, uint64_t goal,
                           struct prefix_search *search)
{
    static const struct texts no_tags;
    struct segment_set *segments = service->segments;
    uint64_t found, lowest = max_u64(goal, segments->first_id - 1);
    if (search->bound <= lowest) {
        search->phase = SEARCH_KEYS;
        return ERR_NONE;
    }
    struct filter_scan *scan = bytes_zeroed(1, sizeof *scan);
    scan->segments = segments;
    scan->filter = (struct filter){&no_tags, &no_tags, &no_tags};
    scan->key = (struct key_filter){prefix, true};
    scan->timer = &service->timer;
    enum err err = filter_scan_previous(scan, search->bound + 1, lowest + 1, &found);
    if (err == ERR_NONE && found != 0) {
        search->phase = SEARCH_DONE;
        search->bound = found;
    } else if (err == ERR_NONE && scan->stopped) {
        search->bound = min_u64(search->bound, max_u64(scan->reached, 1) - 1);
    } else if (err == ERR_NONE) {
        search->bound = lowest;
    }
    filter_scan_close(scan);
    bytes_free(scan);
    return err;
}

struct key_walk {
    struct prefix_search *search;
    const struct texts *except; /* may be NULL */
    uint64_t forgotten_id;
    uint32_t count; /* only for note_few_keys */
};

/* Raises `newest_key` to the id of this row. Forgotten deletions (those past their retention; see
 * deleted_keys.h) are ignored, because nodes remove their rows at different times. */
static enum err note_key(void *owner, struct span key, struct state_key *row)
{
    const struct key_walk *walk = owner;
    bool counts = !row->removed || row->id > walk->forgotten_id;
    for (uint32_t i = 0; counts && walk->except != NULL && i < walk->except->count; i++)
        counts = !span_starts_with(key, walk->except->at[i]);
    if (counts)
        walk->search->newest_key = max_u64(walk->search->newest_key, row->id);
    *row = (struct state_key){0};
    return ERR_NONE;
}

/* Scans one page of the keys under the prefix. After the last page, lowers search->bound to the
 * highest change id among the keys, but not below `floor`. If a key's newest change is above the
 * bound, the search ends and leaves the bound unchanged, because that key may also have had a
 * change just below the bound. */
static enum err search_keys(struct read_service *service, struct span prefix,
                            const struct texts *except, uint64_t floor,
                            struct prefix_search *search)
{
    struct key_walk walk = {search, except, service->writer->buffer.at.forgotten_id, 0};
    struct collection_page page = {
        .after = bytes_span(&search->after), .prefix = prefix, .select = note_key, .owner = &walk};
    TRY(read_service_scan_page(service, &page));
    uint64_t newest = max_u64(search->newest_key, floor);
    bytes_close(&search->after);
    if (page.at_end || newest >= search->bound) {
        search->bound = min_u64(search->bound, newest);
        search->phase = SEARCH_DONE;
    } else {
        bytes_append_span(&search->after, bytes_span(page.next));
    }
    return ERR_NONE;
}

static enum err note_few_keys(void *owner, struct span key, struct state_key *row)
{
    struct key_walk *walk = owner;
    return ++walk->count > FEW_KEYS ? ERR_LIMIT : note_key(owner, key, row);
}

static struct prefix_search *search_up_to(struct prefix_bounds *bounds, struct span prefix,
                                          uint64_t id)
{
    SCOPED(bytes) name = {0};
    bytes_append(&name, &id, sizeof id);
    bytes_append_span(&name, prefix);
    return search_of(bounds, bytes_span(&name),
                     &(struct prefix_search){.phase = SEARCH_LOG, .bound = id});
}

/* Sets *newest to the newest change under a prefix that has at most FEW_KEYS keys, by reading those
 * keys instead of the log. *newest is UINT64_MAX if the prefix has more keys or the scan times out.
 *
 * This shortcut matters if each machine of a fleet has its own prefix, because searching the log
 * once per machine takes quadratic time. The result is a valid bound for every `id` from *newest to
 * the last applied change, so it is cached once per prefix, under the placeholder id 0. */
static enum err find_newest_of_few(struct prefix_bounds *bounds, struct span prefix, uint64_t id,
                                   uint64_t *newest)
{
    const struct apply_mark *at = &bounds->service->writer->buffer.at;
    struct prefix_search *search = search_up_to(bounds, prefix, 0);
    struct key_walk walk = {.search = search, .forgotten_id = at->forgotten_id};
    struct collection_page page = {.prefix = prefix, .select = note_few_keys, .owner = &walk};
    if (search->id < id && search->bound != UINT64_MAX) {
        enum err err = read_service_scan_page(bounds->service, &page);
        if (err != ERR_NONE && err != ERR_LIMIT)
            return err;
        /* The result is valid only if the timer did not cut the page short. The bound is at least
         * forgotten_id, because a forgotten deletion may have been under the prefix. */
        search->id = page.at_end ? at->last_id : 0;
        search->bound =
            err == ERR_LIMIT ? UINT64_MAX : max_u64(search->newest_key, at->forgotten_id);
    }
    *newest = search->id >= id ? search->bound : UINT64_MAX;
    return ERR_NONE;
}

/* Returns the cached search for prefix_bounds_newest. Its cache key includes forgotten_id, because
 * the result changes when deletions are forgotten. */
static struct prefix_search *newest_search_of(struct prefix_bounds *bounds, struct span prefix,
                                              const struct texts *except)
{
    const struct apply_mark *at = &bounds->service->writer->buffer.at;
    const uint64_t head[] = {UINT64_MAX, at->forgotten_id, except->count};
    SCOPED(bytes) name = {0};
    bytes_append(&name, head, sizeof head);
    for (uint32_t i = 0; i < except->count; i++) {
        bytes_append(&name, &except->at[i].size, sizeof except->at[i].size);
        bytes_append_span(&name, except->at[i]);
    }
    bytes_append_span(&name, prefix);
    uint64_t id = bounds->service->segments->last_id;
    return search_of(bounds, bytes_span(&name),
                     &(struct prefix_search){.phase = SEARCH_KEYS, .bound = id, .id = id});
}

/* Does one step of prefix_bounds_newest. The first search reads the keys, because a log search
 * would scan the whole log if the prefix rarely changes. Later searches read only the part of the
 * log added since the previous search. The log's index cannot exclude the keys in `except`, so if
 * `except` is not empty, a match in the log is checked by scanning the keys again. */
static enum err step_to_newest(struct read_service *service, struct span prefix,
                               const struct texts *except, struct prefix_search *search)
{
    if (search->phase == SEARCH_KEYS)
        return search_keys(service, prefix, except, 0, search);
    if (search->phase == SEARCH_DONE)
        *search = (struct prefix_search){.phase = SEARCH_LOG,
                                         .bound = service->segments->last_id,
                                         .id = service->segments->last_id,
                                         .known_id = search->id,
                                         .known_newest = search->bound};
    TRY(search_log(service, prefix, search->known_id, search));
    if (search->bound <= search->known_id) {
        search->phase = SEARCH_DONE;
        search->bound = search->known_newest;
    } else if (search->phase == SEARCH_DONE && except->count > 0) {
        search->phase = SEARCH_KEYS;
    }
    return ERR_NONE;
}

void prefix_bounds_close(struct prefix_bounds *bounds)
{
    for (uint32_t number = 0; number < bounds->searches.count; number++)
        bytes_close(&bounds->at[number].after);
    string_table_close(&bounds->searches);
    bytes_free(bounds->at);
    *bounds = (struct prefix_bounds){.service = bounds->service};
}

enum err prefix_bounds_find(struct prefix_bounds *bounds, struct span prefix, uint64_t id,
                            uint64_t goal, uint64_t *bound, bool *is_complete)
{
    struct read_service *service = bounds->service;
    *bound = UINT64_MAX;
    if (service->segments->last_id > goal + FEW_CHANGES)
        TRY(find_newest_of_few(bounds, prefix, id, bound));
    *is_complete = *bound <= id;
    if (*is_complete)
        return ERR_NONE;
    struct prefix_search *search = search_up_to(bounds, prefix, id);
    /* A scan of the keys must not lower the bound below forgotten_id, because a forgotten deletion
     * may have been under the prefix. */
    uint64_t floor = service->writer->buffer.at.forgotten_id;
    for (uint32_t steps = 0;; steps++) {
        *bound = search->bound;
        *is_complete = search->phase == SEARCH_DONE || search->bound <= goal;
        if (*is_complete || (steps > 0 && query_timer_has_expired(&service->timer)))
            return ERR_NONE;
        if (search->phase == SEARCH_LOG)
            TRY(search_log(service, prefix, goal, search));
        else
            TRY(search_keys(service, prefix, NULL, floor, search));
    }
}

enum err prefix_bounds_newest(struct prefix_bounds *bounds, struct span prefix,
                              const struct texts *except, uint64_t min_id,
                              struct prefix_newest *out)
{
    struct read_service *service = bounds->service;
    struct prefix_search *search = newest_search_of(bounds, prefix, except);
    for (uint32_t steps = 0;; steps++) {
        *out = (struct prefix_newest){search->bound, search->id,
                                      search->phase == SEARCH_DONE && search->id >= min_id};
        if (out->is_complete || (steps > 0 && query_timer_has_expired(&service->timer)))
            return ERR_NONE;
        TRY(step_to_newest(service, prefix, except, search));
    }
}

enum err prefix_bounds_skip(struct prefix_bounds *bounds, const struct consumer_row *row,
                            const struct message_read *read, uint64_t *id)
{
    struct read_service *service = bounds->service;
    const struct query_callbacks callbacks = read_service_callbacks(service);
    const uint64_t head[] = {UINT64_MAX - 1, row->name.size, row->is_copy};
    SCOPED(bytes) name = {0};
    bytes_append(&name, head, sizeof head);
    bytes_append_span(&name, row->name);
    bytes_append_span(&name, row->follows);
    /* No change above `search->id` and up to `search->bound` matches. */
    struct prefix_search *search = search_of(bounds, bytes_span(&name), &(struct prefix_search){0});
    if (read->since < search->id || read->since > search->bound)
        *search = (struct prefix_search){.id = read->since, .bound = read->since};
    TRY(query_skip(service->segments, &callbacks, read, &service->buffers, &search->bound));
    *id = search->bound;
    return ERR_NONE;
}
