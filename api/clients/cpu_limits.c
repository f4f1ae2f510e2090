/* cpu_limits.c - applies the limit cpu_percent (cpu_budget.h) to queries and to large puts.
 *
 * A client is identified by its public key. It is "over budget" if it has used up its allowance for
 * long queries (struct cpu_stalls). A "sliced" query runs as a series of short queries, so that
 * other clients' queries can run in between (page_slices.h). The CPU time for receiving and
 * handling requests is divided among clients separately, in conn_turns.h. */
#include "api/clients/clients.h"

#include "common/clock.h"

/* Upper and lower bounds for the number of queries that one client may have running in the storage
 * process at a time. */
enum { RUNNING_CHEAP = 32, RUNNING_COSTLY = 1, RUNNING_COSTLY_ALONE = 2 };

/* While another client is active, a client's queries get the full time limit only if at most
 * RUNNING_LONG of them are running. RUNNING_LONG is also the maximum number of running queries for
 * a client that is over budget. */
enum { RUNNING_LONG = 4 };

enum {
    SLICE_US = 4000, /* time limit for one slice of a long query; see page_slices.h */
    SHORT_PAGE_BYTES = 128 << 10,
    REPLY_BYTES_PER_US = 256, /* rate at which the api filters, encrypts and sends a reply */
    REPLY_ROW_US = 2,         /* cost of checking that the client may see one row */
    /* When a put is rejected, its client is charged only for the CPU time above PUT_FREE_US. This
     * allowance is enough to reject the largest put, unless that put consists mostly of tags. */
    PUT_FREE_US = 5000,
};

static bool is_contended(const struct api *api, const struct usage *usage)
{
    return cpu_activity_has_other(&api->frontend.keyed.activity, (uintptr_t)&usage->connections,
                                  api_now_ms(api));
}

static bool is_limited(const struct api *api, const struct usage *usage)
{
    return usage->limits.at[LIMIT_CPU_PERCENT] < CPU_UNLIMITED_PERCENT && is_contended(api, usage);
}

bool cpu_limits_is_competing(struct api *api, const struct frontend_route *route)
{
    const struct usage *usage = limits_usage(api, route);
    return usage != NULL && is_limited(api, usage);
}

static bool has_costly_queries(const struct api *api, const struct usage *usage)
{
    return cpu_stalls_wait_ms(&usage->queries.stalls, api_now_ms(api)) > 0;
}

/* Marks the client as active, that is, as competing for CPU time. Status, hello and members
 * requests do not count, because they are used for monitoring and connecting. */
void cpu_limits_note_request(struct api *api, const struct frontend_route *route,
                             const struct message *message)
{
    if (message->type == MESSAGE_STATUS || message->type == MESSAGE_HELLO ||
        message->type == MESSAGE_MEMBERS)
        return;
    struct conn_group *group = route->keyed ? frontend_group(&api->frontend, route) : NULL;
    cpu_activity_note(&api->frontend.keyed.activity, (uintptr_t)group, api_now_ms(api));
}

/* ---- puts ------------------------------------------------------------------------------------ */

bool cpu_limits_check_put(struct api *api, const struct frontend_route *route,
                          const struct message *message, uint64_t *began_us)
{
    bool is_large = message->put.body.size > CPU_LARGE_PUT_BYTES;
    struct usage *usage = is_large ? limits_usage(api, route) : NULL;
    *began_us = 0;
    if (usage == NULL || !is_limited(api, usage))
        return true;
    uint64_t wait_ms = cpu_stalls_wait_ms(&usage->rejected_puts, api_now_ms(api));
    if (wait_ms > 0)
        limits_reply(api, route, message->request, usage, LIMIT_CPU_PERCENT, wait_ms);
    *began_us = clock_thread_us();
    return wait_ms == 0;
}

void cpu_limits_count_rejection(struct api *api, const struct frontend_route *route,
                                uint64_t began_us)
{
    uint64_t cost_us = began_us > 0 ? clock_thread_us() - began_us : 0;
    if (cost_us > PUT_FREE_US)
        cpu_stalls_charge(&limits_usage(api, route)->rejected_puts, cost_us - PUT_FREE_US,
                          api_now_ms(api));
}

/* ---- queries --------------------------------------------------------------------------------- */

/* Returns true if the client may run one more query. Storage runs queries in the order of their
 * arrival, so each running query delays other clients. */
static bool has_room(const struct api *api, const struct usage *usage)
{
    const struct query_lane *lane = &usage->queries;
    if (!is_limited(api, usage) && !has_costly_queries(api, usage))
        return lane->running < RUNNING_CHEAP;
    uint32_t least = is_contended(api, usage) ? RUNNING_COSTLY : RUNNING_COSTLY_ALONE;
    uint32_t most =
        is_limited(api, usage) && has_costly_queries(api, usage) ? RUNNING_LONG : RUNNING_CHEAP;
    return lane->running < least || (lane->running < most && query_lane_fits(lane, SLICE_US));
}

/* Returns the time until the next query may start, or UINT64_MAX if a running query must finish
 * first. */
static uint64_t wait_us(const struct api *api, const struct usage *usage)
{
    return has_room(api, usage) ? cpu_share_wait_us(&usage->queries.share, clock_now_us())
                                : UINT64_MAX;
}

bool cpu_limits_begin_query(struct api *api, struct pending_read *pending)
{
    struct usage *usage = limits_usage(api, &pending->route);
    if (usage == NULL)
        return true;
    query_lane_add(&usage->queries, &pending->turn, pending);
    if (usage->queries.first == &pending->turn && wait_us(api, usage) == 0)
        return query_lane_start(&usage->queries) != NULL;
    if (!usage->is_waiting) {
        usage->next_waiting = api->limits.waiting;
        api->limits.waiting = usage;
    }
    usage->is_waiting = true;
    return false;
}

struct pending_read *cpu_limits_next_query(struct api *api)
{
    uint64_t soonest_us = UINT64_MAX;
    for (struct usage **link = &api->limits.waiting, *usage; (usage = *link) != NULL;) {
        usage->is_waiting = usage->queries.first != NULL;
        if (!usage->is_waiting) {
            *link = usage->next_waiting;
            continue;
        }
        soonest_us = min_u64(soonest_us, wait_us(api, usage));
        if (soonest_us == 0)
            return query_lane_start(&usage->queries);
        link = &usage->next_waiting;
    }
    if (soonest_us != UINT64_MAX)
        loop_move_timer(&api->base.loop, api->limits.query_timer, (soonest_us + 999) / 1000);
    return NULL;
}

static bool asks_for_short(const struct read_query *query)
{
    return query->limit_us > 0 && query->limit_us <= CPU_SHORT_QUERY_US;
}

/* Returns the time limit for the whole page; 0 selects the storage process's default. `is_cut`
 * means that the client is over budget. In that case it gets the full limit only for a list query,
 * which can be sliced, and only if it has no other query running or waiting. */
static uint64_t page_limit_us(const struct api *api, const struct usage *usage,
                              const struct pending_read *pending, bool is_cut)
{
    uint64_t limit_us = pending->query.limit_us;
    if (usage == NULL)
        return limit_us;
    const struct query_lane *lane = &usage->queries;
    limit_us = limit_us == 0 ? CPU_LONG_QUERY_US : limit_us;
    if (is_cut && (lane->first != NULL || lane->running > 1 || pending->query.by_key))
        return min_u64(limit_us, CPU_SHORT_QUERY_US);
    if (is_limited(api, usage) && lane->running > RUNNING_LONG)
        return min_u64(limit_us, CPU_LONG_QUERY_US / lane->running);
    return limit_us;
}

void cpu_limits_shorten(struct api *api, struct pending_read *pending, uint64_t *limit_us,
                        uint64_t *bytes)
{
    const struct usage *usage =
        pending->turn.lane != NULL ? usage_of_queries(pending->turn.lane) : NULL;
    bool has_limit = usage != NULL && is_limited(api, usage);
    bool is_cut = has_limit && has_costly_queries(api, usage);
    uint64_t page_us = page_limit_us(api, usage, pending, is_cut);
    uint64_t slice_us = is_cut ? CPU_SHORT_QUERY_US : SLICE_US;
    /* Slice the query if its client is subject to the CPU limit, or if the request has its own time
     * limit. Requests with a time limit come from a gateway whose clients compete with each other.
     * A read of keys (`by_key`) is never sliced, because its whole page must come from one database
     * snapshot. */
    bool competes = has_limit || pending->query.limit_us > 0;
    bool is_sliced = competes && !pending->query.by_key && page_us > slice_us;
    api->limits.reached[LIMIT_CPU_PERCENT] += is_cut;
    pending->is_short = is_cut || asks_for_short(&pending->query);
    pending->limit_us = is_sliced ? min_u64(page_us, CPU_LONG_QUERY_US) : 0;
    *limit_us = is_sliced ? slice_us : page_us;
    if (bytes != NULL && pending->is_short)
        *bytes = *bytes == 0 ? SHORT_PAGE_BYTES : min_u64(*bytes, SHORT_PAGE_BYTES);
}

/* Returns true if the query is not charged, because it comes from a gateway that has no CPU limit.
 * The gateway has already divided the time among its clients, and its queries are sliced. */
static bool is_exempt(const struct usage *usage, const struct pending_read *pending)
{
    return usage->limits.at[LIMIT_CPU_PERCENT] >= CPU_UNLIMITED_PERCENT &&
           pending->query.limit_us > 0;
}

static void charge(struct api *api, struct usage *usage, uint64_t cost_us)
{
    struct query_lane *lane = &usage->queries;
    query_lane_note_cost(lane, cost_us);
    uint64_t percent = usage->limits.at[LIMIT_CPU_PERCENT];
    cost_us = cpu_stalls_charge_query(&lane->stalls, cost_us, percent, lane->first != NULL,
                                      api_now_ms(api));
    if (is_limited(api, usage))
        cpu_share_charge(&lane->share, cost_us, percent, clock_now_us());
}

/* If a page was limited to SHORT_PAGE_BYTES and is at least half full, it is charged as a long
 * query, however little time it took. Otherwise a client that keeps asking for the largest pages
 * would recover its budget, and occasionally get a full-size page. */
uint64_t cpu_limits_end_query(struct api *api, struct pending_read *pending, uint64_t cpu_us,
                              uint64_t rows, size_t reply_bytes)
{
    uint64_t cost_us = cpu_us + rows * REPLY_ROW_US + reply_bytes / REPLY_BYTES_PER_US;
    size_t page_bytes = reply_bytes + (pending->slices != NULL ? pending->slices->rows.size : 0);
    if (pending->is_short && page_bytes >= SHORT_PAGE_BYTES / 2) {
        cost_us = cost_us > CPU_STALL_MIN_US ? cost_us : CPU_STALL_MIN_US;
        pending->limit_us = 0; /* run no further slices for this page */
    }
    struct usage *usage = pending->turn.lane != NULL ? usage_of_queries(pending->turn.lane) : NULL;
    if (usage != NULL && !is_exempt(usage, pending))
        charge(api, usage, cost_us);
    query_lane_remove(&pending->turn);
    pending->used_us += cost_us;
    return pending->query.limit_us > 0 ? pending->used_us : 0;
}

void cpu_limits_charge_reply(struct api *api, const struct frontend_route *route, uint64_t cost_us)
{
    struct usage *usage = limits_usage(api, route);
    if (usage != NULL && usage->limits.at[LIMIT_CPU_PERCENT] < CPU_UNLIMITED_PERCENT)
        charge(api, usage, cost_us);
}
