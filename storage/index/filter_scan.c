#include "storage/index/filter_scan.h"

#include "storage/index/bloom.h"

/* A search downwards from one of this many newest changes of a segment tries them first. */
enum { TAIL_CHANGES = 256 };

/* ---- the lists of one segment ---------------------------------------------------------------- */

static void unload_lists(struct filter_scan *scan)
{
    for (uint32_t i = 0; i < scan->list_count; i++)
        index_lookup_ids_close(&scan->lists[i]);
    scan->list_count = 0;
    scan->handle = NULL;
}

void filter_scan_close(struct filter_scan *scan)
{
    unload_lists(scan);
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
    for (uint32_t i = 0; i < terms->count; i++)
        TRY(index_lookup_tag(lookup, terms->at[i], scan->low, &scan->lists[scan->list_count++]));
    return ERR_NONE;
}

/* Loads the lists of ids of all terms from the index of a segment, at least from the offset `low`
 * on. */
static enum err load_lists(struct filter_scan *scan, struct segment_handle *handle, uint64_t low)
{
    struct index_lookup lookup;
    if (scan->handle == handle && scan->low <= low)
        return ERR_NONE;
    unload_lists(scan);
    TRY(segment_set_lookup(scan->segments, handle, &lookup));
    scan->low = lookup.file != NULL ? 0 : (uint32_t)low;
    TRY(append_lists(scan, &lookup, scan->filter.any));
    TRY(append_lists(scan, &lookup, scan->filter.all));
    TRY(append_lists(scan, &lookup, scan->filter.none));
    scan->handle = handle;
    return ERR_NONE;
}

static bool is_in(const struct index_lookup_ids *list, uint64_t offset)
{
    uint32_t slot = index_lookup_ids_slot(list, offset);
    return slot < list->count && list->offsets[slot] == offset;
}

/* Finds the id nearest to `offset`, in the direction of the scan, that has one of the tags of
 * `any`. Without `any` it is one that has the first tag of `all`, and without that `offset` itself.
 * False: there is none. */
static bool find_candidate(const struct filter_scan *scan, bool forwards, uint64_t offset,
                           uint64_t *found)
{
    uint32_t any = scan->filter.any->count, count = any > 0 ? any : scan->filter.all->count > 0;
    bool any_found = count == 0;
    *found = offset;
    for (uint32_t i = 0; i < count; i++) {
        const struct index_lookup_ids *list = &scan->lists[i];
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
    scan->steps += scan->list_count + 1;
    if (scan->steps < FILTER_SCAN_STEPS_MAX)
        return false;
    scan->stopped = true;
    scan->reached = id;
    return true;
}

static bool out_of_segments(struct filter_scan *scan)
{
    uint32_t most = scan->segments_max > 0 ? scan->segments_max : FILTER_SCAN_SEGMENTS_MAX;
    return ++scan->segments_read == most || (scan->is_late != NULL && scan->is_late(scan->owner));
}

/* The nearest match from `id` on within the loaded segment; 0: there is none. */
static uint64_t search(struct filter_scan *scan, uint64_t id, bool forwards)
{
    uint64_t offset = id - scan->first, end = scan->next - scan->first, at;
    while (find_candidate(scan, forwards, offset, &at) && at >= scan->low && at < end) {
        if (is_match(scan, at))
            return scan->first + at;
        if ((forwards && at + 1 == end) || (!forwards && at == 0))
            return 0;
        offset = forwards ? at + 1 : at - 1;
        if (out_of_steps(scan, scan->first + at))
            return 0;
    }
    return 0;
}

/* ---- from segment to segment ----------------------------------------------------------------- */

/* False: the segment has no change, or its Bloom filter rules out every match. */
static bool may_contain_match(struct filter_scan *scan, struct segment_handle *handle)
{
    uint64_t first, next;
    segment_set_ids(scan->segments, handle, &first, &next);
    return first < next && may_match_filter(scan, handle);
}

static enum err search_upwards(struct filter_scan *scan, struct segment_handle *handle, uint64_t id,
                               uint64_t *found)
{
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    uint64_t from = id > scan->first ? id : scan->first;
    TRY(load_lists(scan, handle, from - scan->first));
    *found = search(scan, from, true);
    return ERR_NONE;
}

static enum err search_downwards(struct filter_scan *scan, struct segment_handle *handle,
                                 uint64_t id, uint64_t *found)
{
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    uint64_t from = id < scan->next ? id : scan->next - 1, count = scan->next - scan->first;
    bool in_tail = count > TAIL_CHANGES && scan->next - from <= TAIL_CHANGES;
    TRY(load_lists(scan, handle, in_tail ? count - TAIL_CHANGES : 0));
    *found = search(scan, from, false);
    if (*found != 0 || scan->stopped || scan->low == 0)
        return ERR_NONE;
    from = scan->first + scan->low - 1;
    TRY(load_lists(scan, handle, 0));
    *found = search(scan, from, false);
    return ERR_NONE;
}

enum err filter_scan_next(struct filter_scan *scan, uint64_t id, uint64_t upto, uint64_t *found)
{
    struct segment_set *segments = scan->segments;
    *found = 0;
    if (upto > segments->last_id)
        upto = segments->last_id;
    if (id >= upto)
        return ERR_NONE;
    if (filter_is_empty(&scan->filter)) {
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
        TRY(search_upwards(scan, handle, id + 1, found));
        if (*found > upto)
            *found = 0;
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
    if (downto < segments->first_id)
        downto = segments->first_id;
    if (id <= downto)
        return ERR_NONE;
    if (filter_is_empty(&scan->filter)) {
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
        TRY(search_downwards(scan, handle, id - 1, found));
        if (*found != 0 && *found < downto)
            *found = 0;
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
    for (uint32_t i = 0; i < scan->filter.any->count && !*found; i++)
        TRY(index_lookup_is_used(&lookup, scan->filter.any->at[i], end, found));
    return ERR_NONE;
}

/* If one term is enough for a match, the lists of ids need not be loaded. */
enum err filter_scan_exists(struct filter_scan *scan, uint64_t upto, bool *found)
{
    const struct filter *filter = &scan->filter;
    uint64_t id = 0;
    if (filter->any->count == 0 || filter->all->count + filter->none->count > 0) {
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
        TRY(is_any_term_used(scan, handle, upto, found));
        scan->stopped = !*found && slot > 0 && out_of_segments(scan);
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

static void search_all(struct filter_scan *scan, uint64_t from, uint64_t upto,
                       struct bytes *offsets)
{
    for (uint64_t found; from <= upto; from = found + 1) {
        found = search(scan, from, true);
        if (found == 0 || found > upto)
            return;
        uint32_t offset = (uint32_t)(found - scan->first);
        bytes_append(offsets, &offset, sizeof offset);
        if (out_of_steps(scan, found))
            return;
    }
}

enum err filter_scan_collect(struct filter_scan *scan, struct segment_handle *handle, uint64_t from,
                             uint64_t upto, struct bytes *offsets)
{
    if (!may_contain_match(scan, handle))
        return ERR_NONE;
    segment_set_ids(scan->segments, handle, &scan->first, &scan->next);
    TRY(load_lists(scan, handle, from - scan->first));
    scan->segments_read++;
    if (scan->list_count == 1 && scan->filter.none->count == 0)
        copy_list(scan, from, upto, offsets);
    else
        search_all(scan, from, upto, offsets);
    return ERR_NONE;
}
