#include "gateway/handlers/put_list.h"

#include "common/clock.h"
#include "gateway/cluster/read_job.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/version_json.h"
#include "delivery/rollout/consumer_states.h"
#include "delivery/format/release_plan.h"

#include <stdlib.h>

enum { ROLLOUTS_MAX = 5, SEARCH_MS = 1000 };

/* The state before a put is known even if the put that made it has been trimmed. */
static enum ca_code write_point_before(struct json_out *json, const struct put_history *history,
                                       uint64_t ts)
{
    const struct ca_scan scan = {.prefix = history->prefix, .limit = 1};
    struct ca_point point = {.time = ts - 1};
    struct ca_page *page = NULL;
    enum ca_code code = ca_scan_at(history->ca, &scan, &point, &page);
    ca_page_close(page);
    if (code == CA_OK)
        json_out_number(json, "previousId", point.id);
    return code == CA_TRUNCATED || code == CA_REFUSED ? CA_OK : code;
}

/* Writes the fields of `put`, and replaces it by the put before it, which a diff starts from. */
static enum ca_code write_put(struct json_out *json, struct put_history *history,
                              struct put_summary *put, struct version_names *names)
{
    version_json_put(json, put, names);
    uint64_t ts = put->first_ts, first_id = put->first_id;
    enum ca_code code = put_history_next(history, put);
    if (code != CA_OK)
        return code;
    if (put->count == 0 && history->first_id > 1)
        return write_point_before(json, history, ts);
    json_out_number(json, "previousId", min_u64(put->last_id, first_id - 1));
    return CA_OK;
}

/* ---- the puts under a prefix ----------------------------------------------------------------- */

static bool read_puts(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    struct version_names names = {.cache.ca = ca, .rights = request->rights};
    SCOPED(put_history)
    history = {
        .ca = ca, .prefix = key_params_selection(params), .before = params->number[PARAM_BEFORE]};
    uint64_t deadline_us = read_job_deadline_us(reader), next = 0;
    struct put_summary put;
    if (ca == NULL || put_history_next(&history, &put) != CA_OK)
        return read_job_fail(request, reader, ca);
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "puts", '[');
    /* A page does not end before the puts that others have made during a large publish. */
    for (uint32_t room = params_limit(params); put.count > 0 && (room > 0 || put.last_id > next);) {
        next = next == 0 ? put.first_id : min_u64(next, put.first_id);
        json_out_begin(&json, NULL, '{');
        if (write_put(&json, &history, &put, &names) != CA_OK)
            return read_job_fail(request, reader, ca);
        json_out_end(&json, '}');
        room = room > 0 && clock_now_us() < deadline_us ? room - 1 : 0;
    }
    json_out_end(&json, ']');
    json_out_flag(&json, "atEnd", put.count == 0);
    json_out_number(&json, "next", put.count > 0 ? next : 0);
    json_out_number(&json, "firstId", max_u64(history.first_id, 1));
    json_out_end_line(&json, '}');
    return true;
}

/* ---- the latest puts that watchers follow ---------------------------------------------------- */

struct latest {
    struct followed_put {
        const char *prefix; /* borrowed from the consumers */
        uint64_t last_id;   /* 0: the slot is unused */
    } at[ROLLOUTS_MAX];     /* newest first */
    bool is_complete;
};

static bool is_among_latest(const struct latest *latest, uint64_t id)
{
    return id > latest->at[ROLLOUTS_MAX - 1].last_id;
}

static void insert(struct latest *latest, struct followed_put put)
{
    size_t slot = ROLLOUTS_MAX - 1;
    for (; slot > 0 && latest->at[slot - 1].last_id < put.last_id; slot--)
        latest->at[slot] = latest->at[slot - 1];
    latest->at[slot] = put;
}

static enum ca_code add_prefix(struct latest *latest, struct ca *ca, const char *prefix)
{
    SCOPED(put_history) history = {.ca = ca, .prefix = prefix};
    struct put_summary put;
    enum ca_code code;
    while ((code = put_history_next(&history, &put)) == CA_OK &&
           is_among_latest(latest, put.last_id))
        insert(latest, (struct followed_put){prefix, put.last_id});
    return code;
}

static int compare_prefixes(const void *one, const void *other)
{
    return strcmp(*(const char *const *)one, *(const char *const *)other);
}

static enum ca_code find_latest(struct latest *latest, struct ca *ca,
                                const struct ca_consumer_page *consumers)
{
    const char **prefixes = bytes_zeroed(consumers->count + 1, sizeof *prefixes);
    uint64_t deadline_ms = clock_now_ms() + SEARCH_MS;
    size_t count = 0, slot = 0;
    enum ca_code code = CA_OK;
    for (uint32_t i = 0; i < consumers->count; i++)
        if (consumers->at[i].prefix != NULL && !release_plan_is_watched(consumers->at[i].prefix))
            prefixes[count++] = consumers->at[i].prefix;
    qsort(prefixes, count, sizeof *prefixes, compare_prefixes);
    for (; code == CA_OK && slot < count; slot++) {
        if (slot > 0 && strcmp(prefixes[slot - 1], prefixes[slot]) == 0)
            continue;
        if (clock_now_ms() >= deadline_ms)
            break;
        code = add_prefix(latest, ca, prefixes[slot]);
    }
    latest->is_complete = slot == count;
    bytes_free(prefixes);
    return code;
}

/* As in `rollout`, these leave the result as it is. */
static void write_conditions(struct json_out *json, const struct consumer_states *states,
                             struct machine_cache *cache)
{
    static const enum machine_state conditions[] = {
        MACHINE_SILENT, MACHINE_UNHEALTHY, MACHINE_EDITED, MACHINE_UNKNOWN, MACHINE_TRYING};
    const struct machine_list *list = machine_cache_lock(cache);
    const struct ca_consumer_info *info;
    uint64_t counts[MACHINE_STATES] = {0};
    for (size_t slot = 0; list != NULL && (info = consumer_states_counted(states, slot)) != NULL;
         slot++) {
        const struct machine_facts facts = machine_facts_of(states, &list->presence, info);
        counts[machine_state_of(&facts)] += machine_is_one(info);
    }
    machine_cache_unlock(cache);
    if (list == NULL)
        return;
    json_out_begin(json, "conditions", '{');
    for (size_t i = 0; i < COUNT_OF(conditions); i++)
        json_out_number(json, machine_state_name(conditions[i]), counts[conditions[i]]);
    json_out_end(json, '}');
}

static enum ca_code write_rollout(struct json_out *json, const struct followed_put *followed,
                                  struct version_names *names, struct machine_cache *machines)
{
    struct ca *ca = names->cache.ca;
    SCOPED(put_history)
    history = {.ca = ca, .prefix = followed->prefix, .before = followed->last_id + 1};
    SCOPED(consumer_states) states = {.change = followed->last_id, .prefix = followed->prefix};
    struct put_summary put;
    enum ca_code code = consumer_states_open(&states, ca, NULL);
    if (code == CA_OK)
        code = put_history_next(&history, &put);
    if (code != CA_OK || put.count == 0)
        return code;
    json_out_begin(json, NULL, '{');
    json_out_string(json, "prefix", followed->prefix);
    consumer_states_write_counts(&states, json);
    write_conditions(json, &states, machines);
    code = write_put(json, &history, &put, names);
    json_out_end(json, '}');
    return code;
}

static bool read_rollouts(struct http_request *request, struct reader *reader)
{
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    struct version_names names = {.cache.ca = ca, .rights = request->rights};
    SCOPED(consumer_list) consumers = {0};
    struct latest latest = {0};
    if (ca == NULL || consumer_list_read(&consumers, ca, NULL, 0) != CA_OK ||
        find_latest(&latest, ca, &consumers.all) != CA_OK)
        return read_job_fail(request, reader, ca);
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "puts", '[');
    for (size_t i = 0; i < ROLLOUTS_MAX && latest.at[i].last_id > 0; i++)
        if (write_rollout(&json, &latest.at[i], &names, &request->gateway->machines) != CA_OK)
            return read_job_fail(request, reader, ca);
    json_out_end(&json, ']');
    json_out_flag(&json, "complete", latest.is_complete);
    json_out_end_line(&json, '}');
    return true;
}

enum http_next put_list_start(struct http_request *request)
{
    if (key_params_read_before(request) && key_params_allow_selection(request, "a history"))
        return read_job_submit(request, read_puts);
    return HTTP_REPLY;
}

enum http_next put_list_rollouts_start(struct http_request *request)
{
    return read_job_submit(request, read_rollouts);
}
