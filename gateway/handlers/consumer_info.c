#include "gateway/handlers/consumer_info.h"

#include "common/clock.h"
#include "common/json_out.h"
#include "gateway/cluster/read_job.h"
#include "gateway/handlers/key_params.h"
#include "delivery/format/internal_keys.h"
#include "delivery/machines/gone_machines.h"
#include "delivery/machines/machine_state.h"
#include "delivery/rollout/backlog.h"
#include "delivery/rollout/consumer_states.h"
#include "protocol/tables/relay_reports.h"

/* A derived position shows when the follower's tags last changed, so the token must cover them. The
 * row of a rejected report has a name that another client chose. */
static bool is_own_follower(const struct rights *rights, const struct ca_consumer_info *info)
{
    for (const char *tag = info->tags; tag != NULL && *tag != '\0'; tag += strlen(tag) + 1)
        if (!terms_cover(&rights->read, SPAN_TEXT(tag)))
            return false;
    return !info->is_rejected && rights_report_as(rights, SPAN_TEXT(info->name));
}

/* A token with limited permissions sees the watchers of prefixes that it may read, and the
 * followers under its own names. */
bool consumer_info_is_visible(const void *rights, const struct ca_consumer_info *info)
{
    return rights_read_all(rights) ||
           (info->prefix != NULL ? rights_read_keys(rights, SPAN_TEXT(info->prefix))
                                 : is_own_follower(rights, info));
}

bool consumer_info_is_machine(const void *rights, const struct ca_consumer_info *info)
{
    return machine_is_one(info) && !internal_keys_is_signer(info->prefix) &&
           (rights == NULL || consumer_info_is_visible(rights, info));
}

static bool is_wanted(const struct params *params, enum rollout_state state)
{
    return !params_has(params, PARAM_STATE) ||
           span_is(params->text[PARAM_STATE], rollout_state_name(state));
}

/* Writes the fields of a consumer's report. The lag is measured against the target change id,
 * `states->change`. An up-to-date consumer (ROLLOUT_HAS) gets a lag of 0 even if its position is
 * below the target, because a watcher's position advances only with changes under its prefix. */
static void write_consumer(struct json_out *json, const struct consumer_states *states,
                           const struct ca_consumer_info *info, enum rollout_state state)
{
    bool lags = state != ROLLOUT_HAS && info->position < states->change;
    json_out_string(json, "name", info->name);
    json_out_string(json, "state", rollout_state_name(state));
    json_out_number(json, "position", info->position);
    json_out_number(json, "lag", lags ? states->change - info->position : 0);
    json_out_number(json, "acked", info->acked);
    if (info->hold_s > 0)
        json_out_number(json, "holdS", info->hold_s);
    if (info->expire_s > 0)
        json_out_number(json, "expireS", info->expire_s);
    if (info->live > 0)
        json_out_number(json, "live", info->live);
    if (info->is_starting)
        json_out_flag(json, "starting", true);
    if (info->is_incomplete)
        json_out_flag(json, "incomplete", true);
    if (info->is_active)
        json_out_flag(json, "active", true);
    if (info->is_before_fork)
        json_out_flag(json, "beforeFork", true);
    if (info->is_derived)
        json_out_flag(json, "derived", true);
    if (relay_reports_has_prefix(info->prefix))
        json_out_flag(json, "relay", true);
    if (info->is_rejected)
        json_out_flag(json, "rejected", true);
    if (info->flags != 0)
        json_out_number(json, "flags", info->flags);
    if (info->detail != NULL)
        json_out_string(json, "detail", info->detail);
    if (info->prefix != NULL)
        json_out_string(json, "prefix", info->prefix);
    if (info->failure != NULL) {
        json_out_string(json, "failure", info->failure);
        json_out_number(json, "failedAt", info->failed_at);
    }
    if (info->prefix == NULL) /* a watcher may have been a follower of tags that the token lacks */
        consumer_list_write_tags(json, info);
}

static void write_backlog(struct json_out *json, struct backlog backlog)
{
    if (backlog.is_known)
        json_out_number(json, backlog.has_more ? "unreadAtLeast" : "unread", backlog.count);
    if (backlog.count > 0)
        json_out_number(json, "waitingS", backlog.waiting_s);
}

static void write_condition(struct json_out *json, const struct consumer_states *states,
                            const struct machine_list *machines,
                            const struct ca_consumer_info *info)
{
    if (!machine_is_one(info))
        return;
    enum machine_state condition = machines != NULL && machines->count > 0
                                       ? machine_condition_of(states, &machines->presence, info)
                                       : MACHINE_UNKNOWN;
    if (condition != MACHINE_OK)
        json_out_string(json, "condition", machine_state_name(condition));
}

static void write_page(struct json_out *json, const struct consumer_states *states,
                       struct http_request *request, struct ca *ca)
{
    enum { BACKLOGS_MS = 1000 };
    const struct params *params = &request->params;
    const struct machine_list *machines = machine_cache_acquire(&request->gateway->machines);
    struct backlog_reader backlogs = {.ca = ca, .deadline_ms = clock_now_ms() + BACKLOGS_MS};
    static const enum rollout_state order[] = {ROLLOUT_FAILED, ROLLOUT_BEHIND, ROLLOUT_HAS};
    const struct ca_consumer_info *info;
    uint64_t matched = 0, first = params->number[PARAM_OFFSET], end = first + params_limit(params);
    json_out_begin(json, "consumers", '[');
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        if (!is_wanted(params, order[i]))
            continue;
        for (size_t slot = 0; (info = consumer_states_counted(states, slot)) != NULL; slot++) {
            if (consumer_states_of(states, info) != order[i])
                continue;
            if (++matched <= first || matched > end)
                continue;
            json_out_begin(json, NULL, '{');
            write_consumer(json, states, info, order[i]);
            write_condition(json, states, machines, info);
            if (states->is_at_head || order[i] != ROLLOUT_HAS)
                write_backlog(json, backlog_read(&backlogs, info));
            json_out_end(json, '}');
        }
    }
    machine_cache_release(machines);
    json_out_end(json, ']');
    json_out_number(json, "matched", matched);
}

static bool read_states(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    const char *pattern = params_string(params, PARAM_PATTERN);
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    SCOPED(consumer_states)
    states = {.change = params->number[PARAM_CHANGE],
              .rollout = {.expected = params->number[PARAM_EXPECT],
                          .seen_within_s = params->number[PARAM_SEEN_WITHIN]},
              .prefix = params_string(params, PARAM_PREFIX),
              .includes = params->number[PARAM_MACHINES] ? consumer_info_is_machine
                                                         : consumer_info_is_visible,
              .owner = request->rights};
    states.counts_relays = params->number[PARAM_RELAYS] && states.prefix == NULL;
    if (ca == NULL || (states.change > 0 ? consumer_states_open : consumer_states_open_at_head)(
                          &states, ca, pattern) != CA_OK)
        return read_job_fail(request, reader, ca);
    gone_machines_ignore(&states, ca, pattern, 0);
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "change", states.change);
    json_out_number(&json, "now", states.now_ns);
    consumer_states_write_counts(&states, &json);
    json_out_number(&json, "rejected", states.rejected);
    json_out_number(&json, "others", states.others.size / sizeof(struct ca_consumer_info));
    write_page(&json, &states, request, ca);
    json_out_end_line(&json, '}');
    return true;
}

enum http_next consumer_info_start(struct http_request *request)
{
    const struct params *params = &request->params;
    if (!is_wanted(params, ROLLOUT_FAILED) && !is_wanted(params, ROLLOUT_BEHIND) &&
        !is_wanted(params, ROLLOUT_HAS))
        key_params_reject(request, PARAM_STATE, "must be failed, behind or has");
    else if (params_has(params, PARAM_CHANGE) && params->number[PARAM_CHANGE] == 0)
        key_params_reject(request, PARAM_CHANGE, "must be the id of a change, such as 17");
    else
        return read_job_submit_to(request, &request->gateway->consumer_readers, read_states);
    return HTTP_REPLY;
}
