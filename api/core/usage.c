#include "api/core/usage.h"

#include <assert.h>

static const uint64_t MS_NS = 1000000, S_NS = 1000000000;

/* ---- the table ------------------------------------------------------------------------------- */

static void remove_usage(struct hash_table *table, struct usage *usage)
{
    hash_table_remove(table, &usage->link);
    bytes_free(usage);
}

static bool is_idle(const struct usage *usage, uint64_t now_ms)
{
    if (usage->connections.count > 0 || usage->is_waiting || usage->queries.running > 0 ||
        usage->queries.stalls.paid_ms > now_ms || usage->rejected_puts.paid_ms > now_ms)
        return false;
    for (uint32_t limit = 0; limit < CLIENT_LIMIT_COUNT; limit++)
        if (usage->held[limit] > 0 || usage->rates[limit].paid_ns > now_ms * MS_NS)
            return false;
    return true;
}

void usage_table_close(struct hash_table *table)
{
    while (table->count > 0)
        remove_usage(table, hash_table_oldest(table));
}

struct usage *usage_table_get(struct hash_table *table, const uint8_t key[KEY_SIZE])
{
    struct usage *usage = hash_table_find(table, SPAN(key, KEY_SIZE));
    if (usage != NULL)
        return usage;
    usage = bytes_zeroed(1, sizeof *usage);
    memcpy(usage->key, key, KEY_SIZE);
    hash_table_add(table, &usage->link, SPAN(usage->key, KEY_SIZE), usage);
    return usage;
}

void usage_table_remove_idle(struct hash_table *table, uint64_t now_ms)
{
    for (struct usage *at = hash_table_oldest(table), *newer; at != NULL; at = newer) {
        newer = hash_table_newer(&at->link);
        if (is_idle(at, now_ms))
            remove_usage(table, at);
    }
}

/* ---- one key --------------------------------------------------------------------------------- */

_Static_assert(offsetof(struct usage, connections) == 0, "a group is the start of its entry");

struct usage *usage_of_connections(struct conn_group *connections)
{
    return (struct usage *)connections;
}

struct usage *usage_of_queries(struct query_lane *queries)
{
    return (struct usage *)(void *)((char *)queries - offsetof(struct usage, queries));
}

static uint64_t choose(enum client_limit limit, const struct client_limits *own,
                       const struct client_limits *node)
{
    if (own == NULL)
        return CLIENT_LIMIT_UNLIMITED;
    if (own->at[limit] > 0)
        return own->at[limit];
    return node->at[limit] > 0 ? node->at[limit] : client_limit_info(limit)->preset;
}

void usage_set_limits(struct usage *usage, const struct client_limits *own,
                      const struct client_limits *node)
{
    for (enum client_limit limit = 0; limit < CLIENT_LIMIT_COUNT; limit++) {
        uint64_t value = choose(limit, own, node);
        if (value != usage->limits.at[limit])
            usage->rates[limit] = (struct usage_rate){0};
        usage->limits.at[limit] = value;
    }
    usage->is_exempt = own == NULL;
    usage->connections.cpu_percent = usage->is_exempt ? 0 : usage->limits.at[LIMIT_CPU_PERCENT];
    usage->connections.unsent_max = usage->limits.at[LIMIT_UNREAD_BYTES];
    usage->connections.incomplete_max = usage->limits.at[LIMIT_INCOMPLETE_BYTES];
}

enum usage_verdict usage_check(const struct usage *usage, enum client_limit limit,
                               struct usage_pool pool)
{
    if (usage->held[limit] >= usage->limits.at[limit])
        return USAGE_AT_LIMIT;
    bool is_short = pool.used >= pool.capacity - pool.capacity / 4;
    return is_short && usage->held[limit] >= pool.capacity / 64 ? USAGE_ONLY_RESERVE_LEFT
                                                                : USAGE_ALLOWED;
}

struct usage_hold usage_hold(struct usage *usage, enum client_limit limit, uint64_t amount)
{
    if (usage == NULL)
        return (struct usage_hold){0};
    /* A hold of 0 would not keep `usage` from being freed as idle, and the returned struct would be
     * left with a dangling pointer. */
    assert(amount > 0);
    usage->held[limit] += amount;
    return (struct usage_hold){&usage->held[limit], amount};
}

void usage_release(struct usage_hold *hold)
{
    if (hold->held == NULL)
        return;
    assert(*hold->held >= hold->amount);
    *hold->held -= hold->amount;
    *hold = (struct usage_hold){0};
}

uint64_t usage_wait_ms(struct usage *usage, enum client_limit limit, uint64_t now_ms)
{
    struct usage_rate *rate = &usage->rates[limit];
    if (now_ms >= rate->closed_ms) {
        uint64_t paid_ms = rate->paid_ns / MS_NS;
        if (paid_ms < now_ms + USAGE_BURST_MS)
            return 0;
        rate->closed_ms = paid_ms - USAGE_BURST_MS + USAGE_WAIT_MIN_MS;
    }
    uint64_t wait_ms = rate->closed_ms - now_ms;
    return wait_ms < USAGE_WAIT_MAX_MS ? wait_ms : USAGE_WAIT_MAX_MS;
}

void usage_spend(struct usage *usage, enum client_limit limit, uint32_t amount, uint64_t now_ms)
{
    struct usage_rate *rate = &usage->rates[limit];
    if (rate->paid_ns < now_ms * MS_NS)
        rate->paid_ns = now_ms * MS_NS;
    rate->paid_ns += amount * S_NS / usage->limits.at[limit];
}
