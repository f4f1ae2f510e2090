#include "api/core/key_requests.h"

#include "protocol/log/value_patch.h"

static struct refusal set_page(uint64_t limit, uint64_t default_limit, uint64_t bytes,
                               struct read_query *out)
{
    out->by_key = true;
    out->read.limit = limit != 0 ? limit : default_limit;
    out->read.bytes = bytes != 0 ? bytes : REQUEST_BYTES_DEFAULT;
    if (limit > REQUEST_LIMIT_MAX)
        return REFUSED(ERR_LIMIT, "limit: at most 10000 changes");
    return bytes > REQUEST_BYTES_MAX ? REFUSED(ERR_LIMIT, "bytes: at most 4194304") : ALLOWED;
}

/* ---- watch ----------------------------------------------------------------------------------- */

/* Checks whether this node can serve a watch. A node without a leader serves its local state, even
 * if that state is stale. A node with a leader will soon be up to date, so it must pass the same
 * readiness check as for other reads. */
static struct refusal check_watchable(const struct node_state *state)
{
    bool has_state = state->storage_up && state->founded && node_state_knows_history(state);
    if (state->removed)
        return REFUSED(ERR_NO_LEADER, REQUEST_REMOVED);
    bool is_alone = has_state && state->leader == 0 && node_state_has_level(state);
    return is_alone ? ALLOWED : request_readable_stale(state, true);
}

static struct refusal read_position(const struct message_watch_keys *watch, struct read_query *out)
{
    struct cursor cursor;
    if (watch->resume.size > 0 && watch->cursor.size > 0)
        return REFUSED(ERR_BAD_REQUEST, "cursor, resume: give only one of them");
    if (watch->resume.size > 0)
        return REFUSED(watch_position_decode(watch->resume, &out->watch),
                       "resume: send the bytes of the previous reply unchanged");
    if (watch->cursor.size == 0)
        return ALLOWED;
    if (cursor_parse(watch->cursor, &cursor) != ERR_NONE)
        return REFUSED(ERR_BAD_REQUEST, "this is not a cursor; send the cursor of a synced event");
    out->watch =
        (struct watch_position){.phase = WATCH_LOG, .history = cursor.history, .id = cursor.id};
    memcpy(out->watch.cluster, cursor.cluster, CLUSTER_ID_SIZE);
    memcpy(out->since_hash, cursor.hash, HASH_SIZE);
    out->has_since_hash = cursor.id > 0 && !span_is_zero(SPAN(cursor.hash, HASH_SIZE));
    out->block_ms = watch->block_ms;
    return ALLOWED;
}

struct refusal key_requests_watch(const struct node_state *state,
                                  const struct message_watch_keys *watch, struct read_query *out)
{
    *out = (struct read_query){.limit_us = watch->limit_us,
                               .push = watch->push,
                               .encoding = page_encoding_choose(&watch->encodings),
                               .decoded_max = watch->decoded_max};
    struct refusal refusal = set_page(watch->limit, REQUEST_LIMIT_MAX, watch->bytes, out);
    if (watch->block_ms > REQUEST_BLOCK_MAX_MS)
        return REFUSED(ERR_LIMIT, "block_ms: at most 60000");
    if (refusal.err == ERR_NONE)
        refusal = read_position(watch, out);
    if (refusal.err == ERR_NONE)
        refusal = check_watchable(state);
    for (uint32_t i = 0; i < watch->encodings.count; i++)
        out->takes_patches |= span_is(watch->encodings.at[i], VALUE_PATCH_ENCODING);
    out->read.key = watch->prefix;
    out->read.key_is_prefix = true;
    if (refusal.err != ERR_NONE || out->watch.phase == WATCH_START)
        return refusal;
    if (memcmp(out->watch.cluster, state->cluster, CLUSTER_ID_SIZE) != 0)
        return REFUSED(ERR_HISTORY, "the cursor belongs to another cluster");
    out->linearizable = out->watch.history != state->history;
    out->has_cursor = watch->cursor.size > 0 && !out->linearizable;
    if (out->linearizable)
        out->block_ms = 0;
    else
        out->wait_for_id = out->read.since = watch_position_needed_id(&out->watch);
    return ALLOWED;
}

/* ---- reads of past states -------------------------------------------------------------------- */

struct refusal key_requests_scan_at(const struct node_state *state,
                                    const struct message_scan_at *scan, struct read_query *out)
{
    *out = (struct read_query){.limit_us = scan->limit_us,
                               .wait_for_id = max_u64(scan->id, scan->min_id),
                               .outline = scan->outline,
                               .digests = scan->digests,
                               .listed = scan->keys,
                               .suffix = scan->suffix};
    if (scan->key.size > 0 && scan->prefix.size + scan->after.size > 0)
        return REFUSED(ERR_BAD_REQUEST, "key: cannot be combined with prefix or after");
    if ((scan->key.size > 0) + (scan->keys.size > 0) + (scan->suffix.size > 0) > 1)
        return REFUSED(ERR_BAD_REQUEST, "key, keys, suffix: give only one of them");
    if (scan->id > 0 && scan->time > 0)
        return REFUSED(ERR_BAD_REQUEST, "id, time: give only one of them");
    out->read.since = scan->id;
    out->read.headers_only = scan->headers_only;
    out->read.at_time = scan->time;
    out->read.key_is_prefix = scan->key.size == 0;
    out->read.key = out->read.key_is_prefix ? scan->prefix : scan->key;
    out->keys.after = scan->after;
    struct refusal refusal = set_page(scan->limit, REQUEST_LIMIT_DEFAULT, scan->bytes, out);
    if (refusal.err == ERR_NONE)
        refusal = request_consistency(scan->consistency, scan->max_lag_ms, out);
    return refusal.err == ERR_NONE ? request_readable_stale(state, scan->allow_stale) : refusal;
}

struct refusal key_requests_history(const struct node_state *state,
                                    const struct message_key_history *history,
                                    struct read_query *out)
{
    *out = (struct read_query){.limit_us = history->limit_us};
    if (history->key.size == 0)
        return REFUSED(ERR_BAD_REQUEST, "key: must be a string of 1 to 1024 bytes");
    out->read.key = history->key;
    out->read.before = history->before;
    out->read.headers_only = history->headers_only;
    out->read.since = history->before > 0 ? history->before - 1 : 0;
    out->wait_for_id = max_u64(out->read.since, history->min_id);
    struct refusal refusal = set_page(history->limit, REQUEST_LIMIT_DEFAULT, history->bytes, out);
    if (refusal.err == ERR_NONE)
        refusal = request_consistency(history->consistency, history->max_lag_ms, out);
    return refusal.err == ERR_NONE ? request_readable_stale(state, history->allow_stale) : refusal;
}
