#include "storage/index/query_count.h"

#include "protocol/message.h"
#include "storage/index/filter_scan.h"
#include "storage/index/change_reader.h"

/* One request in progress. */
struct query_count {
    struct segment_set *segments;
    const struct message_weigh *request;
    struct query_buffers *buffers;
    struct message_weighed *reply;
    struct filter_scan scan;
    struct change_reader reader;
    struct bytes offsets;
    uint64_t end;                   /* last id of the range */
    uint64_t sample_size;           /* changes read of one segment, at most; a power of two */
    uint64_t rows_read, bytes_read; /* of the changes whose size was read */
    bool is_among_large_puts;
};

/* The matches in one segment. */
struct matches {
    const uint32_t *offsets; /* NULL: every id from `first` on */
    uint64_t first, count;
};

/* ---- sizes ----------------------------------------------------------------------------------- */

static uint64_t match_at(const struct matches *matches, uint64_t slot)
{
    return matches->first + (matches->offsets != NULL ? matches->offsets[slot] : slot);
}

static bool has_read_enough(const struct query_count *count)
{
    return count->rows_read >= QUERY_COUNT_ROWS_MAX || count->bytes_read >= QUERY_COUNT_BYTES_MAX;
}

static bool is_bound_reached(const struct query_count *count)
{
    return has_read_enough(count) ||
           (count->scan.segments_read > 0 && query_timer_is_late(count->scan.timer));
}

static enum err read_size(struct query_count *count, uint64_t id, uint64_t *size)
{
    struct bytes *rows = &count->buffers->rows;
    struct change change;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    TRY(change_reader_read(&count->reader, id, &change, &time, hash));
    bytes_clear(rows);
    change_row_encode(id, time.ts, hash, &change, rows);
    *size = rows->size;
    count->rows_read++;
    count->bytes_read += rows->size;
    return ERR_NONE;
}

/* Reads the size of each match until a bound is reached, but of one at least. */
static enum err measure_all(struct query_count *count, const struct matches *matches,
                            uint64_t *reached)
{
    for (uint64_t slot = 0; slot < matches->count; slot++) {
        uint64_t id = match_at(matches, slot), size;
        TRY(read_size(count, id, &size));
        count->reply->count++;
        count->reply->bytes += size;
        if (is_bound_reached(count) && slot + 1 < matches->count) {
            *reached = id;
            return ERR_NONE;
        }
    }
    return ERR_NONE;
}

static uint64_t scatter(uint64_t number)
{
    number = (number ^ number >> 30) * 0xbf58476d1ce4e5b9u;
    return (number ^ number >> 27) * 0x94d049bb133111ebu >> 16;
}

/* Reads the size of one match. Among large puts its neighbours cost little, so this returns the
 * mean of its group, and a request reaches its bound of rows after fewer such puts. The previous
 * sample decides that, because a choice by the size of this one would bias the estimate. */
static enum err read_mean_size(struct query_count *count, const struct matches *matches,
                               uint64_t slot, uint64_t *mean)
{
    enum { LARGE_PUT_BYTES = 32 << 10, NEIGHBOURS = 8 };
    uint64_t group = count->is_among_large_puts ? NEIGHBOURS : 1, sum = 0, size;
    uint64_t begin = slot - slot % group, end = min_u64(begin + group, matches->count);
    for (slot = begin; slot < end; slot++) {
        TRY(read_size(count, match_at(matches, slot), &size));
        sum += size;
    }
    *mean = sum / (end - begin);
    count->is_among_large_puts =
        count->reader.record.body.size >= max_u64(LARGE_PUT_BYTES, NEIGHBOURS * *mean);
    return ERR_NONE;
}

/* Reads the size of `sample_size` matches, one from each of as many ranges of equal length. The
 * choice within a range is pseudo-random, because sizes may be periodic. Ranges come in scattered
 * order, so that the sample is still fair if a bound ends it early. The time limit does not: a
 * sample of a few changes would give a wrong answer. */
static enum err measure_sample(struct query_count *count, const struct matches *matches)
{
    uint64_t sum = 0, measured = 0, ranges = count->sample_size;
    while (measured < ranges && (measured == 0 || !has_read_enough(count))) {
        uint64_t at = measured * 0x9e3779b1u % ranges, size;
        uint64_t begin = at * matches->count / ranges, end = (at + 1) * matches->count / ranges;
        uint64_t slot = begin + scatter(matches->first + at) % (end - begin);
        TRY(read_mean_size(count, matches, slot, &size));
        sum += size;
        measured++;
    }
    count->reply->count += matches->count;
    count->reply->bytes += sum * matches->count / measured;
    count->reply->exact = false;
    return ERR_NONE;
}

/* ---- from segment to segment ----------------------------------------------------------------- */

/* Counts the matches in from..upto. *reached: the last id that was looked at. */
static enum err count_segment(struct query_count *count, struct segment_handle *handle,
                              uint64_t from, uint64_t upto, uint64_t *reached)
{
    struct filter_scan *scan = &count->scan;
    struct matches matches = {.first = from, .count = upto - from + 1};
    *reached = upto;
    if (filter_scan_matches_all(scan)) {
        scan->segments_read++;
    } else {
        bytes_clear(&count->offsets);
        TRY(filter_scan_collect(scan, handle, from, upto, &count->offsets));
        matches.offsets = (const uint32_t *)(const void *)count->offsets.data;
        matches.count = count->offsets.size / sizeof *matches.offsets;
        matches.first = scan->first;
        if (scan->stopped)
            *reached = scan->reached;
    }
    if (count->request->exact || matches.count <= count->sample_size)
        return measure_all(count, &matches, reached);
    return measure_sample(count, &matches);
}

static enum err count_range(struct query_count *count)
{
    struct segment_set *segments = count->segments;
    struct message_weighed *reply = count->reply;
    uint32_t slot = segment_set_slot_of_id(segments, reply->scanned_to + 1);
    for (; slot < segments->count; slot++) {
        uint64_t first, next;
        segment_set_ids(segments, segments->handles[slot], &first, &next);
        uint64_t from = max_u64(first, reply->scanned_to + 1), upto = min_u64(next - 1, count->end);
        if (first > count->end)
            break;
        if (from > upto)
            continue;
        bool has_room =
            count->request->exact || count->rows_read + count->sample_size <= QUERY_COUNT_ROWS_MAX;
        if (count->scan.segments_read >= QUERY_COUNT_SEGMENTS_MAX || !has_room ||
            is_bound_reached(count))
            return ERR_NONE;
        TRY(count_segment(count, segments->handles[slot], from, upto, &reply->scanned_to));
        if (reply->scanned_to < upto)
            return ERR_NONE;
    }
    reply->scanned_to = max_u64(reply->scanned_to, count->end);
    reply->at_end = true;
    return ERR_NONE;
}

/* ---- the range ------------------------------------------------------------------------------- */

/* A range that begins among the changes that were cut is an error. Without a beginning it is all
 * that is kept. */
static enum err find_range(struct query_count *count)
{
    const struct message_weigh *request = count->request;
    uint64_t first = count->segments->first_id, last = count->segments->last_id, id;
    uint64_t *since = &count->reply->scanned_to;
    if (request->since > last)
        return ERR_AHEAD;
    if (request->since > 0 && request->since + 1 < first)
        return ERR_TRUNCATED;
    *since = max_u64(request->since, first - 1);
    count->end = request->until > 0 ? min_u64(request->until, last) : last;
    if (request->since_time > 0) {
        TRY(change_reader_find_time(&count->reader, request->since_time, &id));
        if (id == first && id > 1) /* changes that were cut may be as recent */
            return ERR_TRUNCATED;
        *since = max_u64(*since, id - 1);
    }
    if (request->until_time > 0) {
        TRY(change_reader_find_time(&count->reader, request->until_time, &id));
        count->end = min_u64(count->end, id - 1);
    }
    return ERR_NONE;
}

/* Shares the changes that may be read among the segments that this request can reach. */
static void choose_sample_size(struct query_count *count)
{
    struct segment_set *segments = count->segments;
    uint64_t from = segment_set_slot_of_id(segments, count->reply->scanned_to + 1);
    uint64_t segment_count = 1 + segment_set_slot_of_id(segments, count->end) - from;
    count->sample_size = QUERY_COUNT_ROWS_MAX;
    while (count->sample_size > 1 &&
           count->sample_size * min_u64(segment_count, QUERY_COUNT_SEGMENTS_MAX) >
               QUERY_COUNT_ROWS_MAX)
        count->sample_size /= 2;
}

static enum err count_all(struct query_count *count)
{
    TRY(find_range(count));
    if (count->reply->scanned_to < count->end) {
        choose_sample_size(count);
        return count_range(count);
    }
    count->reply->at_end = true;
    return ERR_NONE;
}

void query_count_read(struct segment_set *segments, const struct message_weigh *request,
                      struct query_timer *timer, struct query_buffers *buffers,
                      struct message_weighed *reply)
{
    struct query_count *count = bytes_zeroed(1, sizeof *count);
    *reply = (struct message_weighed){.ticket = request->ticket, .exact = true};
    *count = (struct query_count){
        .segments = segments, .request = request, .buffers = buffers, .reply = reply};
    count->scan.segments = count->reader.segments = segments;
    count->scan.filter = (struct filter){&request->tags, &request->all_tags, &request->no_tags};
    count->scan.key = (struct key_filter){request->key, request->key_is_prefix};
    count->scan.timer = timer;
    count->scan.steps = FILTER_SCAN_STEPS_MAX - QUERY_COUNT_STEPS_MAX;
    count->reader.records = &buffers->records;
    enum err err = count_all(count);
    if (err != ERR_NONE)
        *reply =
            (struct message_weighed){.ticket = request->ticket, .error = SPAN_TEXT(err_name(err))};
    reply->first_id = segments->last_id ? segments->first_id : 0;
    reply->last_id = segments->last_id;
    reply->by_key = key_filter_is_set(count->scan.key);
    filter_scan_close(&count->scan);
    bytes_close(&count->offsets);
    bytes_free(count);
}
