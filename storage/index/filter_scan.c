#include "storage/index/filter_scan.h"

#include "common/hash.h"
#include "storage/index/bloom.h"

/* A search downwards from one of this many newest changes of a segment tries them first. */
enum { TAIL_CHANGES = 256 };

enum { STEPS_PER_CLOCK = 2048, READ_AHEAD = 1000 };

/* ---- the lists of one segment ---------------------------------------------------------------- */

static void unload_lists(struct filter_scan *scan)
{
    for (uint32_t i = 0; i < scan->list_count; i++)
        index_lookup_ids_close(&scan->lists[i]);
    scan->list_count = 0;
    index_lookup_ids_close(&scan->key_list);
    scan->handle = NULL;
    scan->reads_changes = false;
}

void filter_scan_close(struct filter_scan *scan)
{
    unload_lists(scan);
    bytes_close(&scan->records);
}

void filter_scan_reset(struct filter_scan *scan)
{
    scan->segments_read = scan->steps = 0;
    scan->stopped = false;
}

static bool may_contain_term(const struct segment_handle *handle, struct span term)
{
    struct span prefix;
    bool is_prefix = filter_is_prefix(term, &prefix);
    return bloom_has(bytes_span(&handle->summary.bloom), is_prefix ? prefix : term);
}

/* False: the Bloom filter of the segment rules out every match. */
static bool may_match_filter(const struct filter_scan *scan, const struct segment_handle *handle)
{
    const struct texts *any = scan->filter.any, *all = scan->filter.all;
    if (!handle->indexed)
        return true;
    if (!key_summary_may_match(&handle->summary.keys, scan->key))
        return false;
    for (uint32_t i = 0; i < all->count; i++)
        if (!may_contain_term(handle, all->at[i]))
            return false;
    for (uint32_t i = 0; i < any->count; i++)
        if (may_contain_term(handle, any->at[i]))
            return true;
    return any->count == 0;
}

static enum err append_lists(struct filter_scan *scan, const struct index_lookup *lookup,
                             const struct texts *terms)
{
    for (uint32_t i = 0; i < terms->count; i++) {
        if (scan->list_count > 0 && query_timer_stops_lists(lookup->timer))
            return ERR_TIMEOUT;
        TRY(index_lookup_tag(lookup, terms->at[i], scan->low, &scan->lists[scan->list_count++]));
    }
    return ERR_NONE;
}

static enum err append_all_lists(struct filter_scan *scan, const struct index_lookup *lookup)
{
    if (key_filter_is_set(scan->key))
        TRY(index_lookup_key(lookup, scan->key, scan->low, &scan->key_list));
    TRY(append_lists(scan, lookup, scan->filter.any));
    TRY(append_lists(scan, lookup, scan->filter.all));
    return append_lists(scan, lookup, scan->filter.none);
}

static void give_up_lists(struct filter_scan *scan, struct segment_handle *handle)
{
    unload_lists(scan);
    scan->handle = handle;
    scan->low = 0;
    scan->reads_changes = true;
    scan->reader = (struct change_reader){.segments = scan->segments, .records = &scan->records};
}

/* Loads the lists of ids of all terms from the index of a segment, at least from the offset `low`
 * on. */
static enum err load_lists(struct filter_scan *scan, struct segment_handle *handle, uint64_t low)
{
    struct index_lookup lookup;
    if (scan->handle == handle && scan->low <= low && !(scan->reads_changes && scan->needs_lists))
        return ERR_NONE;
    unload_lists(scan);
    TRY(segment_set_lookup(scan->segments, handle, &lookup));
    scan->low = lookup.file != NULL ? 0 : (uint32_t)low;
    lookup.timer = scan->needs_lists ? NULL : scan->timer;
    enum err err = append_all_lists(scan, &lookup);
    if (err == ERR_TIMEOUT || err == ERR_NOT_FOUND)
        give_up_lists(scan, handle);
    else
        TRY(err);
    scan->handle = handle;
    return ERR_NONE;
}

static bool is_in(const struct index_lookup_ids *list, uint64_t offset)
{
    uint32_t slot = index_lookup_ids_slot(list, offset);
    return slot < list->count && list->offsets[slot] == offset;
}

/* Finds the id nearest to `offset`, in the direction of the scan, that has the key. Without a key
 * it is one that has a tag of `any`, without `any` one that has the first tag of `all`, and without
 * that `offset` itself. False: there is none. */
static bool find_candidate(const struct filter_scan *scan, bool forwards, uint64_t offset,
                           uint64_t *found)
{
    uint32_t any = scan->filter.any->count, count = any > 0 ? any : scan->filter.all->count > 0;
    bool by_key = key_filter_is_set(scan->key);
    count = by_key ? 1 : count;
    bool any_found = count == 0;
    *found = offset;
    for (uint32_t i = 0; i < count; i++) {
        const struct index_lookup_ids *list = by_key ? &scan->key_list : &scan->lists[i];
        uint32_t slot = index_lookup_ids_slot(list, forwards ? offset : offset + 1);
        if (forwards ? slot == list->count : slot == 0)
            continue;
        uint64_t nearest = list->offsets[forwards ? slot : slot - 1];
        if (!any_found || (forwards ? nearest < *found : nearest > *found))
            *found = nearest;
        any_found = true;
    }
    return any_found;
}

static bool is_match(const struct filter_scan *scan, uint64_t offset)
{
    uint32_t at = scan->filter.any->count, none = at + scan->filter.all->count;
    bool has_any = at == 0 || !key_filter_is_set(scan->key); /* else the candidate may lack it */
    for (uint32_t i = 0; i < at && !has_any; i++)
        has_any = is_in(&scan->lists[i], offset);
    if (!has_any)
        return false;
    for (; at < none; at++)
        if (!is_in(&scan->lists[at], offset))
            return false;
    for (; at < scan->list_count; at++)
        if (is_in(&scan->lists[at], offset))
            return false;
    return true;
}

static bool out_of_steps(struct filter_scan *scan, uint64_t id)
{
    uint32_t before = scan->steps;
    scan->steps += scan->list_count + 1;
    bool reads_clock =
        scan->reads_changes || scan->steps / STEPS_PER_CLOCK > before / STEPS_PER_CLOCK;
    if (scan->steps < FILTER_SCAN_STEPS_MAX && !(reads_clock && query_timer_is_late(scan->timer)))
        return false;
    scan->stopped = true;
    scan->reached = id;
    return true;
}

static bool out_of_segments(struct filter_scan *scan)
{
    uint32_t most = scan->segments_max > 0 ? scan->segments_max : FILTER_SCAN_SEGMENTS_MAX;
    return ++scan->segments_read == most || query_timer_is_late(scan->timer);
}

static uint64_t search_lists(struct filter_scan *scan, uint64_t id, uint64_t last, bool forwards)
{
    uint64_t offset = id - scan->first, end = last - scan->first, at;
    while (find_candidate(scan, forwards, offset, &at) && at >= scan->low &&
           (forwards ? at <= end : at >= end)) {
        if (is_match(scan, at))
            return scan->first + at;
        if (at == end || out_of_steps(scan, scan->first + at))
            return 0;
        offset = forwards ? at + 1 : at - 1;
    }
    return 0;
}

static enum err search_changes(struct filter_scan *scan, uint64_t id, uint64_t last, bool forwards,
                               uint64_t *found)
{
    struct change change;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    scan->reader.read_ahead = forwards ? READ_AHEAD : 0;
    for (;; id = forwards ? id + 1 : id - 1) {
        TRY(change_reader_read(&scan->reader, id, &change, &time, hash));
        bool has_key = key_filter_matches(scan->key, change.key);
        *found = has_key && filter_matches(&scan->filter, &change.tags) ? id : 0;
        if (*found != 0 || id == last || out_of_steps(scan, id))
            return ERR_NONE;
    }
}

/* Finds the nearest match from `id` to `last`, both in the loaded segment; 0: there is none. */
static enum err search(struct filter_scan *scan, uint64_t id, uint64_t last, bool forwards,
                       uint64_t *found)
{
    *found = 0;
    if (forwards ? id > last : id < last)
        return ERR_NONE;
    if (scan->reads_changes)
        return search_changes(scan, id, last, forwards, found);
    *found = search_lists(scan, id, last, forwards);
    return ERR_NONE;
}

/* ---- from segment to segment ----------------------------------------------------------------- */

/* False: the segment has no change, or its Bloom filter rules out every match. */
static bool may_contain_match(struct filter_scan *scan, struct segment_handle *handle)
{
    uint64_t first, next;
    segment_set_ids(scan->segments, handle, &first, &next);
    return first < next && may_match_filter(scan, handle);
}

/* The pages of one reader have the same terms and the same time limit. */
static uint64_t identify(const struct filter_scan *scan)
{
    const struct texts *lists[] = {scan->filter.any, scan->filter.all, scan->filter.none};
    uint64_t hash = scan->timer->limit_us + hash_short(scan->key.text);
    for (size_t list = 0; list < COUNT_OF(lists); list++)
        for (uint32_t i = 0; i < lists[list]->count; i++)
            hash = 31 * hash + hash_short(lists[list]->at[i]);
    return hash;
}

/* If a page had to give up the lists, the next ones in this segment do not try them again. */
static enum err load_unless_costly(struct filter_scan *scan, struct segment_handle *handle,
                                   uint64_t low)
{
    if (scan->handle == handle || scan->timer == NULL || scan->needs_lists)
        return load_lists(scan, handle, low);
    if (handle->costly_scan != 0 && handle->costly_scan == identify(scan))
        give_up_lists(scan, handle);
    TRY(load_lists(scan, handle, low));
    if (scan->reads_changes)
        handle->costly_scan = identify(scan);
    return ERR_NONE;
}

static enum err search_upwards(struct filter_scan *scan, struct segment_handle *handle, uint64_t id,
                               uint64_t upto, uint64_t *found)
{
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    uint64_t from = id > scan->first ? id : scan->first;
    TRY(load_unless_costly(scan, handle, from - scan->first));
    TRY(search(scan, from, upto < scan->next ? upto : scan->next - 1, true, found));
    if (scan->reads_changes && (*found == 0 ? !scan->stopped : *found + 1 == scan->next))
        handle->costly_scan = 0;
    return ERR_NONE;
}

static enum err search_downwards(struct filter_scan *scan, struct segment_handle *handle,
                                 uint64_t id, uint64_t downto, uint64_t *found)
{
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    uint64_t from = id < scan->next ? id : scan->next - 1, count = scan->next - scan->first;
    uint64_t last = downto > scan->first ? downto : scan->first;
    bool in_tail = count > TAIL_CHANGES && scan->next - from <= TAIL_CHANGES;
    TRY(load_lists(scan, handle, in_tail ? count - TAIL_CHANGES : 0));
    TRY(search(scan, from, last, false, found));
    if (*found != 0 || scan->stopped || scan->first + scan->low <= last)
        return ERR_NONE;
    from = scan->first + scan->low - 1;
    TRY(load_lists(scan, handle, 0));
    return search(scan, from, last, false, found);
}

enum err filter_scan_next(struct filter_scan *scan, uint64_t id, uint64_t upto, uint64_t *found)
{
    struct segment_set *segments = scan->segments;
    *found = 0;
    if (upto > segments->last_id)
        upto = segments->last_id;
    if (id >= upto)
        return ERR_NONE;
    if (filter_scan_matches_all(scan)) {
        *found = id + 1;
        return ERR_NONE;
    }
    for (uint32_t slot = segment_set_slot_of_id(segments, id + 1); slot < segments->count; slot++) {
        uint64_t first, next;
        struct segment_handle *handle = segments->handles[slot];
        segment_set_ids(segments, handle, &first, &next);
        if (first > upto)
            return ERR_NONE;
        if (!may_contain_match(scan, handle))
            continue;
        TRY(search_upwards(scan, handle, id + 1, upto, found));
        if (*found != 0 || scan->stopped || next > upto)
            return ERR_NONE;
        if (out_of_segments(scan)) {
            scan->stopped = true;
            scan->reached = next - 1;
            return ERR_NONE;
        }
    }
    return ERR_NONE;
}

enum err filter_scan_previous(struct filter_scan *scan, uint64_t id, uint64_t downto,
                              uint64_t *found)
{
    struct segment_set *segments = scan->segments;
    *found = 0;
    if (id > segments->last_id + 1)
        id = segments->last_id + 1;
    if (downto < segments->first_id && !scan->includes_trimmed)
        downto = segments->first_id;
    if (id <= downto || id == 1)
        return ERR_NONE;
    if (filter_scan_matches_all(scan)) {
        *found = id - 1;
        return ERR_NONE;
    }
    for (uint32_t slot = segment_set_slot_of_id(segments, id - 1) + 1; slot-- > 0;) {
        uint64_t first, next;
        struct segment_handle *handle = segments->handles[slot];
        segment_set_ids(segments, handle, &first, &next);
        if (next <= downto)
            return ERR_NONE;
        if (!may_contain_match(scan, handle))
            continue;
        TRY(search_downwards(scan, handle, id - 1, downto, found));
        if (*found != 0 || scan->stopped || first <= downto)
            return ERR_NONE;
        if (out_of_segments(scan)) {
            scan->stopped = true;
            scan->reached = first;
            return ERR_NONE;
        }
    }
    return ERR_NONE;
}

static enum err is_any_term_used(struct filter_scan *scan, struct segment_handle *handle,
                                 uint64_t upto, bool *found)
{
    struct index_lookup lookup;
    uint64_t first, next;
    segment_set_ids(scan->segments, handle, &first, &next);
    uint32_t end = (uint32_t)((upto < next ? upto + 1 : next) - first);
    TRY(segment_set_lookup(scan->segments, handle, &lookup));
    lookup.timer = scan->timer;
    for (uint32_t i = 0; i < scan->filter.any->count && !*found; i++) {
        if (i > 0 && query_timer_stops_lists(scan->timer))
            return ERR_TIMEOUT;
        TRY(index_lookup_is_used(&lookup, scan->filter.any->at[i], end, found));
    }
    return ERR_NONE;
}

/* If one term is enough for a match, the lists of ids need not be loaded. */
enum err filter_scan_exists(struct filter_scan *scan, uint64_t upto, bool *found)
{
    const struct filter *filter = &scan->filter;
    uint64_t id = 0;
    if (key_filter_is_set(scan->key) || filter->any->count == 0 ||
        filter->all->count + filter->none->count > 0) {
        TRY(filter_scan_previous(scan, upto + 1, 0, &id));
        *found = id != 0;
        return ERR_NONE;
    }
    *found = false;
    if (upto > scan->segments->last_id)
        upto = scan->segments->last_id;
    uint32_t slot = upto > 0 ? segment_set_slot_of_id(scan->segments, upto) + 1 : 0;
    while (slot-- > 0 && !*found && !scan->stopped) {
        struct segment_handle *handle = scan->segments->handles[slot];
        if (!may_contain_match(scan, handle))
            continue;
        enum err err = is_any_term_used(scan, handle, upto, found);
        if (err != ERR_TIMEOUT)
            TRY(err);
        scan->stopped = err == ERR_TIMEOUT || (!*found && slot > 0 && out_of_segments(scan));
    }
    return ERR_NONE;
}

/* With a single term its list is the result. */
static void copy_list(const struct filter_scan *scan, uint64_t from, uint64_t upto,
                      struct bytes *offsets)
{
    const struct index_lookup_ids *list = &scan->lists[0];
    uint32_t begin = index_lookup_ids_slot(list, from - scan->first);
    uint32_t end = index_lookup_ids_slot(list, upto + 1 - scan->first);
    if (end > begin)
        bytes_append(offsets, list->offsets + begin, (end - begin) * sizeof *list->offsets);
}

static enum err search_all(struct filter_scan *scan, uint64_t from, uint64_t upto,
                           struct bytes *offsets)
{
    for (uint64_t found; from <= upto; from = found + 1) {
        TRY(search(scan, from, upto, true, &found));
        if (found == 0)
            break;
        uint32_t offset = (uint32_t)(found - scan->first);
        bytes_append(offsets, &offset, sizeof offset);
        if (out_of_steps(scan, found))
            break;
    }
    return ERR_NONE;
}

enum err filter_scan_collect(struct filter_scan *scan, struct segment_handle *handle, uint64_t from,
                             uint64_t upto, struct bytes *offsets)
{
    if (!may_contain_match(scan, handle))
        return ERR_NONE;
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    TRY(load_lists(scan, handle, from - scan->first));
    scan->segments_read++;
    if (scan->list_count == 1 && scan->filter.none->count == 0 && !key_filter_is_set(scan->key))
        copy_list(scan, from, upto, offsets);
    else
        TRY(search_all(scan, from, upto, offsets));
    return ERR_NONE;
}
