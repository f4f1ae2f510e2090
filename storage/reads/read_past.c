#include "storage/reads/read_past.h"

#include "protocol/log/private_mark.h"
#include "common/clock.h"
#include "storage/index/filter_scan.h"
#include "storage/reads/chosen_keys.h"

static const struct texts no_tags;

struct past_query {
    struct read_service *service;
    struct segment_set *segments;
    const struct message_read_past *request;
    struct message_past_read *reply;
    uint64_t point;
    struct filter_scan scan;
    /* The search for one key's past value has its own timer, because a search that is cut short
     * yields no usable result. */
    struct query_timer timer;
    struct change_reader reader;
    struct bytes row;
};

/* ---- one key at a point ---------------------------------------------------------------------- */

static void begin_search(struct past_query *query, struct span key)
{
    filter_scan_close(&query->scan);
    filter_scan_reset(&query->scan);
    query->scan.key = (struct key_filter){.text = key};
}

static enum err read_row(struct past_query *query, uint64_t id, struct state_key *row)
{
    struct change change;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    TRY(change_reader_read(&query->reader, id, &change, &time, hash));
    bytes_clear(&query->row);
    change_row_encode(id, time.ts, hash, &change, &query->row);
    *row = (struct state_key){id, change.removes, bytes_span(&query->row)};
    return ERR_NONE;
}

static enum err read_kept_row(struct past_query *query, struct span key, struct state_key *row)
{
    struct state_writer *writer = query->service->writer;
    uint64_t next_id;
    TRY(filter_scan_next(&query->scan, query->point, UINT64_MAX, &next_id));
    if (next_id == 0)
        return query->scan.stopped ? ERR_BUSY : ERR_CORRUPT;
    *row = (struct state_key){0};
    TRY(past_values_find(&writer->past, state_writer_readable(writer), key, next_id, &row->row));
    row->id = row->row.size > 0 ? query->point : 0;
    return ERR_NONE;
}

/* Replaces *row, the newest row of a key, with the key's row at the query's point (the change id as
 * of which the query reads). Returns ERR_BUSY if the search times out. This error is temporary,
 * because it occurs only in a segment whose keys are not indexed yet. */
static enum err select_at_point(void *owner, struct span key, struct state_key *row)
{
    struct past_query *query = owner;
    uint64_t id;
    if (row->id <= query->point)
        return ERR_NONE;
    begin_search(query, key);
    /* Require the index, because scanning the changes might never finish in time. */
    query->scan.needs_lists = true;
    query_timer_start(&query->timer, clock_now_us, QUERY_TIME_US);
    TRY(filter_scan_previous(&query->scan, query->point + 1, 0, &id));
    if (query->scan.stopped)
        return ERR_BUSY;
    return id != 0 ? read_row(query, id, row) : read_kept_row(query, key, row);
}

/* Finds the row of a key at the query's point. *value is empty if the key did not exist then. */
static enum err find_at_point(struct past_query *query, struct span key, struct span *value)
{
    struct state_writer *writer = query->service->writer;
    struct state_key row;
    TRY(collection_find(&writer->buffer.collection, &state_writer_readable(writer)->keys, key,
                        &row));
    TRY(select_at_point(query, key, &row));
    *value = row.id == 0 || row.removed ? (struct span){0} : row.row;
    return value->size > 0 ? value_reader_load(&query->service->values, value) : ERR_NONE;
}

/* ---- the point ------------------------------------------------------------------------------- */

/* Finds the time of a change. *ts is 0 if the change is no longer in any segment and its time was
 * not kept. */
static enum err time_of(struct past_query *query, uint64_t id, uint64_t *ts)
{
    const struct state_writer *writer = query->service->writer;
    struct change_time time = {0};
    if (id == writer->buffer.at.last_id)
        time.ts = writer->buffer.at.change_ts;
    else if (segment_set_find_id(query->segments, id) != NULL)
        TRY(change_reader_time(&query->reader, id, &time));
    else if (id + 1 == writer->past.base.next_id)
        time.ts = writer->past.base.ts;
    *ts = time.ts;
    return ERR_NONE;
}

static enum err find_point_by_time(struct past_query *query, uint64_t ts, uint64_t *point)
{
    uint64_t later, trimmed_ts;
    TRY(change_reader_find_time(&query->reader, min_u64(ts, INT64_MAX) + 1, &later));
    *point = later - 1;
    if (later > query->segments->first_id || later == 1)
        return ERR_NONE;
    TRY(time_of(query, *point, &trimmed_ts));
    return trimmed_ts != 0 && trimmed_ts <= ts ? ERR_NONE : ERR_TRUNCATED;
}

/* Advances the point to the last change of the put that contains it. An ENTRY_IMPORT log entry
 * contains many puts, which can be told apart only by their timestamps. */
static enum err extend_to_end_of_put(struct past_query *query)
{
    struct change_time time;
    uint64_t later;
    TRY(change_reader_time(&query->reader, query->point, &time));
    if (query->reader.record.kind == ENTRY_IMPORT)
        TRY(change_reader_find_time(&query->reader, time.ts + 1, &later));
    else
        later = query->point + query->reader.walk.left + 1;
    query->point = later - 1;
    return ERR_NONE;
}

static enum err find_point(struct past_query *query)
{
    query->point = query->request->id;
    if (query->request->time > 0)
        TRY(find_point_by_time(query, query->request->time, &query->point));
    if (query->point > query->segments->last_id)
        return ERR_AHEAD;
    if (query->point < query->segments->first_id)
        return query->point + 1 == query->segments->first_id ? ERR_NONE : ERR_TRUNCATED;
    return extend_to_end_of_put(query);
}

/* Puts the earliest readable point and its time into the reply, and returns ERR_TRUNCATED. If that
 * time is unknown, the reply gets the time of the next change instead, because a read as of that
 * later time also succeeds. */
static enum err name_earliest_point(struct past_query *query)
{
    struct state_writer *writer = query->service->writer;
    struct message_past_read *reply = query->reply;
    TRY(past_values_earliest(&writer->past, &state_writer_readable(writer)->tables, &reply->id));
    reply->id = max_u64(reply->id, query->segments->first_id - 1);
    TRY(time_of(query, reply->id, &reply->ts));
    if (reply->ts == 0)
        TRY(time_of(query, reply->id + 1, &reply->ts));
    return ERR_TRUNCATED;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Reads the keys in `order`, as far as they fit, and no further than a key in `next`. */
static enum err add_chosen(struct past_query *query, const struct string_table *keys,
                           const uint32_t *order, struct bytes *next)
{
    struct bytes *rows = &query->service->buffers.rows;
    struct message_past_read *reply = query->reply;
    for (uint32_t i = 0; i < keys->count; i++) {
        struct span key = string_table_text(keys, order[i]), row;
        if (next->size > 0 && span_compare(key, bytes_span(next)) > 0)
            break;
        TRY(find_at_point(query, key, &row));
        if (reply->count > 0 && rows->size + row.size > query->request->bytes) {
            bytes_assign(next, string_table_text(keys, order[i - 1]));
            break;
        }
        bytes_append_span(rows, row);
        reply->count += row.size > 0;
        if (i + 1 < keys->count &&
            (reply->count == query->request->limit || query_timer_is_late(&query->service->timer)))
            bytes_assign(next, key);
    }
    return ERR_NONE;
}

static enum err read_chosen(struct past_query *query)
{
    SCOPED(string_table) keys = {0};
    struct bytes *next = &query->service->next;
    bytes_clear(next);
    TRY(chosen_keys_find(query->service, query->request, &keys, next));
    uint32_t *order = bytes_zeroed(keys.count + 1, sizeof *order);
    for (uint32_t i = 0; i < keys.count; i++)
        order[i] = i;
    string_table_sort(&keys, order, keys.count);
    enum err err = add_chosen(query, &keys, order, next);
    bytes_free(order);
    query->reply->at_end = next->size == 0;
    query->reply->next = bytes_span(next);
    return err;
}

static enum err read_at_point(struct past_query *query)
{
    const struct message_read_past *request = query->request;
    struct message_past_read *reply = query->reply;
    struct collection_page page = {.after = request->after,
                                   .prefix = request->key,
                                   .limit = request->limit,
                                   .bytes = request->bytes,
                                   .headers_only = request->headers_only,
                                   .outline = request->outline || request->digests,
                                   .digests = request->digests,
                                   .select = select_at_point,
                                   .owner = query};
    struct span row;
    TRY(find_point(query));
    reply->id = page.deletions_above = query->point;
    if (request->keys.size + request->suffix.size > 0)
        return read_chosen(query);
    if (request->key_is_prefix) {
        TRY(read_service_scan_page(query->service, &page));
        reply->count = page.count;
        reply->at_end = page.at_end;
        reply->next = bytes_span(page.next);
        return ERR_NONE;
    }
    TRY(find_at_point(query, request->key, &row));
    bytes_append_span(&query->service->buffers.rows, row);
    reply->count = row.size > 0;
    reply->at_end = true;
    return ERR_NONE;
}

/* Returns false if the page has no room for the row. */
static bool add_to_history(struct past_query *query, struct span row)
{
    const struct message_read_past *request = query->request;
    struct bytes *rows = &query->service->buffers.rows;
    size_t before = rows->size;
    struct change change;
    struct span hash;
    uint64_t id, ts;
    if (request->headers_only && change_row_decode(row, &id, &ts, &hash, &change) == ERR_NONE)
        change_row_encode_without_data(id, ts, hash.data, &change, rows);
    else
        bytes_append_span(rows, row);
    uint64_t *count = &query->reply->count;
    bool fits = *count == 0 || (*count < request->limit && rows->size <= request->bytes);
    rows->size = fits ? rows->size : before;
    *count += fits;
    return fits;
}

/* Sets *row to the key's newest change if that change is a deletion, has been trimmed from the log,
 * and is marked as private. Otherwise *row is empty. A key's history includes such a deletion
 * because a publisher needs to know that the key was private. */
static enum err find_private_deletion(struct past_query *query, struct span *row)
{
    struct state_writer *writer = query->service->writer;
    struct state_key newest;
    struct change change;
    struct span hash;
    uint64_t id, ts;
    TRY(collection_find(&writer->buffer.collection, &state_writer_readable(writer)->keys,
                        query->request->key, &newest));
    bool is_marked = newest.removed && newest.id <= query->point &&
                     newest.id > writer->buffer.at.forgotten_id &&
                     change_row_decode(newest.row, &id, &ts, &hash, &change) == ERR_NONE &&
                     private_mark_is_in(change.headers);
    *row = is_marked ? newest.row : (struct span){0};
    return ERR_NONE;
}

/* Adds the final row of a key's history: the key's value at the start of the log, if it is
 * known. */
static enum err end_history(struct past_query *query)
{
    struct span row;
    uint64_t id = 0, ts;
    struct span hash;
    struct change change;
    query->point = query->segments->first_id - 1;
    query->scan.timer = &query->timer;
    query->scan.includes_trimmed = true;
    enum err err =
        query->point > 0 ? find_at_point(query, query->request->key, &row) : ERR_TRUNCATED;
    if (err != ERR_TRUNCATED)
        TRY(err);
    if (err == ERR_TRUNCATED || row.size == 0)
        TRY(find_private_deletion(query, &row));
    if (row.size > 0)
        TRY(change_row_decode(row, &id, &ts, &hash, &change));
    query->reply->at_end = id == 0 || id >= query->reply->id || add_to_history(query, row);
    return ERR_NONE;
}

static enum err read_history(struct past_query *query)
{
    uint64_t *before = &query->reply->id, id;
    struct state_key row;
    *before = query->request->id > 0 ? query->request->id : query->segments->last_id + 1;
    begin_search(query, query->request->key);
    query->scan.timer = &query->service->timer;
    query->scan.includes_trimmed = false;
    do {
        TRY(filter_scan_previous(&query->scan, *before, 0, &id));
        if (query->scan.stopped)
            *before = query->scan.reached;
        if (id == 0)
            return query->scan.stopped ? ERR_NONE : end_history(query);
        TRY(read_row(query, id, &row));
        if (!add_to_history(query, row.row))
            break;
        *before = id;
    } while (query->reader.bytes < QUERY_READ_MAX && !query_timer_is_late(query->scan.timer));
    return ERR_NONE;
}

static enum err run(struct past_query *query)
{
    if (query->service->writer->lost)
        return ERR_BEHIND;
    bytes_clear(&query->service->buffers.rows);
    enum err err = query->request->is_history ? read_history(query) : read_at_point(query);
    return err == ERR_TRUNCATED ? name_earliest_point(query) : err;
}

bool read_past(struct read_service *service, uint32_t neighbour,
               const struct message_read_past *request)
{
    struct message message = {.type = MESSAGE_PAST_READ};
    struct message_past_read *reply = &message.past_read;
    struct past_query *query = bytes_zeroed(1, sizeof *query);
    uint64_t began_us = read_service_begin(service, request->limit_us);
    query->service = service;
    query->segments = query->scan.segments = query->reader.segments = service->segments;
    query->request = request;
    query->reply = reply;
    query->scan.filter = (struct filter){&no_tags, &no_tags, &no_tags};
    query->scan.timer = &query->timer;
    query->scan.includes_trimmed = true;
    query->reader.records = &service->buffers.records;
    enum err err = run(query);
    if (err == ERR_NONE)
        reply->rows = bytes_span(&service->buffers.rows);
    else
        *reply = (struct message_past_read){
            .error = SPAN_TEXT(err_name(err)), .id = reply->id, .ts = reply->ts};
    reply->ticket = request->ticket;
    reply->first_id = service->segments->first_id;
    reply->cpu_us = read_service_end(service, began_us, reply->count);
    link_notify(service->link, neighbour, &message);
    filter_scan_close(&query->scan);
    bytes_close(&query->row);
    bytes_free(query);
    return err == ERR_CORRUPT;
}
