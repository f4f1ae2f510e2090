/* key_reads.c - builds the storage queries and the replies for watches and reads of past states
 * (scan_at and key_history).
 *
 * These requests wait like any other read (reads.c). If there is no new change under its prefix, a
 * watch waits as a long poll. */
#include "api/read/read.h"

#include "api/clients/clients.h"
#include "common/time_text.h"

#include <inttypes.h>
#include <stdio.h>

/* How long a watch waits while this node catches up (catch_up.h); after that, the client is better
 * served by another node. */
enum { HELD_MS = 500 };

enum { PAGE_OVERHEAD_BYTES = 256 }; /* about the size of a reply without changes */

/* ---- queries --------------------------------------------------------------------------------- */

/* Returns the current position of a watch. For a watch with a cursor, the id comes from
 * `read.since`, which has been advanced past the changes that did not match. */
static struct watch_position position_of(const struct read_query *query)
{
    struct watch_position position = query->watch;
    if (query->has_cursor)
        position.id = query->read.since;
    return position;
}

static void fill_watch(struct api *api, struct pending_read *pending,
                       struct message_read_watch *out)
{
    const struct read_query *query = &pending->query;
    struct watch_position position = position_of(query);
    bytes_clear(&api->texts.bytes);
    watch_position_encode(&position, &api->texts.bytes);
    *out = (struct message_read_watch){
        .ticket = pending->ticket,
        .prefix = query->read.key,
        .position = bytes_span(&api->texts.bytes),
        .hash = SPAN(query->since_hash, query->has_since_hash ? HASH_SIZE : 0),
        .is_confirmed = query->linearizable,
        /* Values are not sent as patches during the initial scan, so that all clients can share the
         * pages of the scan. */
        .patches = query->takes_patches && position.phase == WATCH_LOG,
        .limit = query->read.limit,
        .bytes = query->read.bytes,
        .applied_index = api->state.applied_index,
    };
    cpu_limits_shorten(api, pending, &out->limit_us, &out->bytes);
}

static void fill_past(struct api *api, struct pending_read *pending, struct message_read_past *out)
{
    struct message_read *read = &pending->query.read;
    bool is_history = pending->verb == MESSAGE_KEY_HISTORY;
    bool is_search = pending->verb == MESSAGE_HEAD;
    /* The search for the newest matching change can take several queries. The first query sets the
     * change id that the search must reach, and later queries keep that id. */
    if (is_search && read->since == 0)
        read->since = api->state.last_id;
    *out = (struct message_read_past){
        .ticket = pending->ticket,
        .key = read->key,
        .key_is_prefix = read->key_is_prefix,
        .after = pending->query.keys.after,
        .id = is_history ? read->before : read->since,
        .time = read->at_time,
        .is_history = is_history,
        .headers_only = read->headers_only,
        .limit = read->limit,
        .bytes = read->bytes,
        .applied_index = api->state.applied_index,
        .is_search = is_search,
        .except = read->no_tags,
        .outline = pending->query.outline,
        .digests = pending->query.digests,
        .keys = pending->query.listed,
        .suffix = pending->query.suffix,
    };
    cpu_limits_shorten(api, pending, &out->limit_us, &out->bytes);
}

void key_reads_fill_query(struct api *api, struct pending_read *pending, struct message *message)
{
    bool is_watch = pending->verb == MESSAGE_WATCH_KEYS;
    *message = (struct message){.type = is_watch ? MESSAGE_READ_WATCH : MESSAGE_READ_PAST};
    if (is_watch)
        fill_watch(api, pending, &message->read_watch);
    else
        fill_past(api, pending, &message->read_past);
}

/* ---- replies --------------------------------------------------------------------------------- */

static struct pending_read *find_query(struct api *api, uint64_t ticket, bool is_watch)
{
    struct pending_read *pending = pending_reads_find_query(&api->pending_reads, ticket);
    bool fits = pending != NULL && key_reads_has(pending->verb) &&
                is_watch == (pending->verb == MESSAGE_WATCH_KEYS);
    return fits ? pending : NULL;
}

static void answer_watch(struct api *api, const struct message_watch_read *read,
                         const struct watch_position *position, struct message *out)
{
    *out = (struct message){.type = MESSAGE_WATCH_PAGE};
    struct message_watch_page *page = &out->watch_page;
    const struct blob *shared = shared_pages_lender(&api->downloads.pages, read->rows);
    page->reset = read->reset;
    page->changes =
        shared != NULL ? blob_span(shared) : answer_rows(read->count, read->rows, &api->texts);
    page->synced = read->synced;
    page->stale = api->state.is_stale || api->state.holds_back || !api->state.synced ||
                  api->state.leader == 0 || api->state.behind_ms > REQUEST_BEHIND_MS;
    page->born = api->state.ts;
    if (!read->synced) {
        page->resume = read->position;
        return;
    }
    struct cursor cursor = {.history = position->history, .id = position->id};
    memcpy(cursor.cluster, position->cluster, CLUSTER_ID_SIZE);
    memcpy(cursor.hash, read->hash.data, min_u64(read->hash.size, HASH_SIZE));
    page->id = position->id;
    page->cursor = SPAN(api->texts.a, cursor_print(&cursor, api->texts.a));
}

/* Returns true if further pages may be pushed without a new request. Pushing stops once the pushed
 * pages together reach the request's size limit, which bounds the data sent to a client that does
 * not read. A client that competes for CPU time must request each page, because it is charged per
 * request. */
static bool may_push(struct api *api, const struct pending_read *pending,
                     const struct message_watch_page *page)
{
    return pending->query.push && page->synced && !page->reset && !page->stale &&
           pending->pushed_bytes < pending->query.read.bytes &&
           !cpu_limits_is_competing(api, &pending->route);
}

/* Sends the page, if there is anything to report. Returns false if the watch must keep waiting for
 * a change after `position`: either nothing has changed, or the reply has told the client that
 * another page will be pushed. */
static bool reply_to_watch(struct api *api, struct pending_read *pending,
                           const struct message_watch_read *read,
                           const struct watch_position *position, uint64_t cpu_us)
{
    struct message reply;
    struct message_watch_page *page = &reply.watch_page;
    bool is_quiet = read->synced && !read->reset && read->count == 0;
    bool may_wait = pending->poll_until_ms > api->base.loop.now_ms &&
                    position->history == pending->query.watch.history;
    if (is_quiet && may_wait)
        return false;
    answer_watch(api, read, position, &reply);
    page->cpu_us = cpu_us;
    page->since = pending->pushed_id;
    pending->pushed_id = page->id;
    if (read->synced && read->hash.size == HASH_SIZE)
        /* key_reads_reply_held needs this hash. */
        memcpy(pending->query.since_hash, read->hash.data, HASH_SIZE);
    pending->pushed_bytes += PAGE_OVERHEAD_BYTES + read->rows.size;
    page->more = may_wait && may_push(api, pending, page);
    if (reply_to_read(api, pending, &reply) && page->more)
        return false;
    pending_reads_remove(&api->pending_reads, pending);
    return true;
}

/* Builds the error reply for a watch. Storage is known to have reached the watch's position, so
 * ERR_AHEAD from storage means that the cursor's hash does not match. */
static void answer_watch_failed(const struct node_state *state, enum err err, struct message *out)
{
    if (err != ERR_AHEAD) {
        answer_failed(state, err, NULL, out);
        return;
    }
    answer_failed(state, ERR_HISTORY,
                  "the hash in the cursor does not match this log: the cursor is corrupt, or the "
                  "data directory was replaced by an older copy; start without a cursor",
                  out);
    out->failed.remedy = SPAN_TEXT("discard your copy, and start without a cursor");
}

struct pending_read *key_reads_on_watch(struct api *api, const struct message_watch_read *read,
                                        uint64_t *id)
{
    struct pending_read *pending = find_query(api, read->ticket, true);
    struct watch_position position;
    struct message reply;
    if (pending == NULL)
        return NULL;
    /* If the page was read for another client and is only shared with this client, its rows are not
     * charged here. downloads.c measures and charges the cost of sending a large page. */
    bool is_shared = read->cpu_us == 0 && pending->query.limit_us == 0;
    uint64_t cpu_us = cpu_limits_end_query(api, pending, read->cpu_us, is_shared ? 0 : read->count,
                                           is_shared ? 0 : read->rows.size);
    if (key_reads_hold(api, pending))
        return NULL;
    enum err err = answer_error_of(read->error);
    if (err == ERR_NONE)
        err = watch_position_decode(read->position, &position);
    if (err != ERR_NONE) {
        answer_watch_failed(&api->state, err, &reply);
        reply_finish_read(api, pending, &reply);
        return NULL;
    }
    *id = position.id;
    return reply_to_watch(api, pending, read, &position, cpu_us) ? NULL : pending;
}

/* Reads the changes after `since` from memory, and returns false if that is not possible. On
 * failure, a watch with a cursor is advanced to just before the first change that matches its
 * prefix. Watches that started from different cursors can then share one storage query. */
static bool read_recent(struct api *api, struct pending_read *pending, uint64_t since,
                        struct bytes *rows, uint64_t *count)
{
    const struct read_query *query = &pending->query;
    uint64_t *turn_bytes = &api->downloads.memory_page_bytes;
    uint64_t bytes_max = *turn_bytes < MEMORY_TURN_BYTES ? MEMORY_PAGE_BYTES : 0;
    const struct recent_query recent = {.since = since,
                                        .last_id = api->state.last_id,
                                        .since_hash =
                                            query->has_since_hash ? query->since_hash : NULL,
                                        .key = {query->read.key, true},
                                        .limit = query->read.limit,
                                        .bytes = min_u64(query->read.bytes, bytes_max)};
    if (since >= recent.last_id)
        return !query->has_since_hash || memcmp(query->since_hash, api->state.hash, HASH_SIZE) == 0;
    bool is_read = recent_changes_read(&api->recent_changes, &recent, rows, count);
    *turn_bytes += rows->size;
    if (!is_read && query->has_cursor)
        pending_reads_advance(pending, recent_changes_skip(&api->recent_changes, &recent));
    return is_read;
}

bool key_reads_answer_from_memory(struct api *api, struct pending_read *pending, bool *is_quiet)
{
    const struct node_state *state = &api->state;
    struct watch_position position = position_of(&pending->query);
    struct message_watch_read read = {.synced = true, .hash = SPAN(state->hash, HASH_SIZE)};
    SCOPED(bytes) rows = {0};
    api->polled_ms = api_now_ms(api);
    if (position.phase != WATCH_LOG || !state->storage_up || position.history != state->history ||
        watch_position_needed_id(&position) > state->last_id || position.id + 1 < state->first_id ||
        !read_recent(api, pending, position.id, &rows, &read.count))
        return false;
    read.rows = bytes_span(&rows);
    position.id = state->last_id;
    *is_quiet = !reply_to_watch(api, pending, &read, &position, 0);
    return true;
}

bool key_reads_hold(struct api *api, struct pending_read *pending)
{
    pending->is_held = api->state.holds_back && pending->query.has_cursor;
    if (pending->is_held) {
        pending_reads_set_state(&api->pending_reads, pending, PENDING_READ_BARRIER);
        pending->deadline_ms = api_now_ms(api) + HELD_MS;
    }
    return pending->is_held;
}

void key_reads_reply_held(struct api *api, struct pending_read *pending)
{
    const struct message_watch_read nothing = {.synced = true,
                                               .hash = SPAN(pending->query.since_hash, HASH_SIZE)};
    struct watch_position position = pending->query.watch;
    struct message reply;
    position.id = max_u64(position.id, pending->pushed_id);
    answer_watch(api, &nothing, &position, &reply);
    reply.watch_page.since = pending->pushed_id;
    reply.watch_page.stale = true;
    reply_finish_read(api, pending, &reply);
}

void key_reads_on_effect(struct api *api, const struct effect *effect)
{
    if (api_was_polled(api, REQUEST_BLOCK_MAX_MS))
        recent_changes_add(&api->recent_changes, effect, api->state.hash);
}

static void answer_too_early(struct api *api, const struct message_past_read *read, char *detail,
                             size_t capacity, struct message *out)
{
    char time[TIME_TEXT_SIZE] = "unknown";
    if (read->ts > 0)
        time_text(read->ts, time);
    snprintf(detail, capacity,
             "the state at that point is no longer known on this node; the earliest point is "
             "change %" PRIu64 " (time %s)",
             read->id, time);
    answer_failed(&api->state, ERR_TRUNCATED, detail, out);
    out->failed.earliest_id = read->id;
    out->failed.first_id = read->first_id;
    out->failed.remedy = SPAN_TEXT("choose a later point, or restore a backup for an earlier one");
}

/* Builds the reply to a head request that searches for the newest change of a key or prefix. */
static void answer_search(struct api *api, const struct message_past_read *read, uint64_t cpu_us,
                          struct message *out)
{
    answer_head(&api->state, &api->texts, out);
    out->head_is.searched = read->is_search;
    out->head_is.newest_id = read->newest_id;
    out->head_is.searched_id = read->id;
    out->head_is.cpu_us = cpu_us;
    out->head_is.contact_ms = status_contact_ms(api);
}

struct pending_read *key_reads_on_past(struct api *api, const struct message_past_read *read)
{
    struct pending_read *pending = find_query(api, read->ticket, false);
    struct message reply = {.type = MESSAGE_KEY_HISTORY_IS};
    char detail[256];
    if (pending == NULL)
        return NULL;
    uint64_t cpu_us =
        cpu_limits_end_query(api, pending, read->cpu_us, read->count, read->rows.size);
    enum err err = answer_error_of(read->error);
    struct span changes = answer_rows(read->count, read->rows, &api->texts);
    if (err == ERR_TRUNCATED) {
        answer_too_early(api, read, detail, sizeof detail, &reply);
    } else if (err != ERR_NONE) {
        answer_failed(&api->state, err, NULL, &reply);
    } else if (read->is_search && !read->at_end) {
        return pending;
    } else if (pending->verb == MESSAGE_HEAD) {
        answer_search(api, read, cpu_us, &reply);
    } else if (pending->verb == MESSAGE_KEY_HISTORY) {
        reply.key_history_is = (struct message_key_history_is){
            changes, read->at_end, read->id, read->first_id, api->state.ts, cpu_us, false};
    } else {
        reply.type = MESSAGE_SCAN_AT_IS;
        reply.scan_at_is = (struct message_scan_at_is){
            changes,       read->at_end, read->next, read->id, SPAN_TEXT(api->state.history_text),
            api->state.ts, cpu_us,       false};
    }
    downloads_finish_read(api, pending, read->rows.size, &reply);
    return NULL;
}
