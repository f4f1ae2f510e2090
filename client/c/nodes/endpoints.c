/* endpoints.c - a ring of endpoints with their states; see endpoints.h. */
#include "client/c/nodes/endpoints.h"

uint32_t endpoints_hello_due(const struct endpoints *endpoints, uint32_t from, uint64_t now_ms)
{
    for (uint32_t slot = from; slot < endpoints->count; slot++) {
        const struct endpoint *endpoint = &endpoints->at[slot];
        if (endpoint->state == ENDPOINT_UNKNOWN && now_ms >= endpoint->hello_due_ms)
            return slot;
    }
    return endpoints->count;
}

void endpoints_hello_sent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms)
{
    endpoints->at[slot].hello_due_ms = now_ms + ENDPOINTS_HELLO_MS;
}

static bool are_all_ready(const struct endpoints *endpoints)
{
    for (uint32_t slot = 0; slot < endpoints->count; slot++)
        if (endpoints->at[slot].state == ENDPOINT_UNKNOWN && endpoints->at[slot].sources != 0 &&
            !endpoints->at[slot].is_closed)
            return false;
    return true;
}

static uint64_t calm_pause_ms(const struct endpoints *endpoints)
{
    for (uint32_t slot = 0; slot < endpoints->count; slot++)
        if (endpoints->at[slot].is_closed)
            return ENDPOINTS_REFRESH_BLIND_MS;
    return ENDPOINTS_REFRESH_CALM_MS;
}

bool endpoints_refresh_due(struct endpoints *endpoints, uint64_t now_ms, uint32_t *slot)
{
    if (now_ms < endpoints->refresh_due_ms ||
        !endpoints_next(endpoints, endpoints->refreshed, slot))
        return false;
    bool is_first = endpoints->refresh_due_ms == 0; /* the first hello has just been answered */
    bool is_calm = are_all_ready(endpoints);
    bool is_settled = is_calm && endpoints->refresh_pause_ms >= ENDPOINTS_REFRESH_FIRST_MS;
    uint64_t pause_ms = (is_settled ? 16 : 2) * endpoints->refresh_pause_ms;
    uint64_t pause_max_ms = is_calm ? calm_pause_ms(endpoints) : ENDPOINTS_REFRESH_MAX_MS;
    if (is_first)
        pause_ms = ENDPOINTS_REFRESH_FIRST_MS;
    if (pause_ms < ENDPOINTS_REFRESH_MIN_MS)
        pause_ms = ENDPOINTS_REFRESH_MIN_MS;
    if (pause_ms > pause_max_ms)
        pause_ms = pause_max_ms;
    endpoints->refresh_pause_ms = pause_ms;
    endpoints->refresh_due_ms = now_ms + pause_ms;
    endpoints->refreshed = *slot;
    return !is_first;
}

bool endpoints_is_preferred(const struct endpoints *endpoints, uint32_t slot)
{
    const struct endpoint *own = &endpoints->at[slot],
                          *current = &endpoints->at[endpoints->current];
    if ((own->sources & ENDPOINT_FROM_DNS) == 0)
        return false;
    if (current->state != ENDPOINT_READY)
        return true;
    if ((current->sources & ENDPOINT_FROM_DNS) != 0)
        return own->rank < current->rank;
    return (current->sources & ENDPOINT_FROM_PROGRAM) == 0;
}

void endpoints_ready(struct endpoints *endpoints, uint32_t slot)
{
    if (endpoints->at[slot].state != ENDPOINT_UNKNOWN)
        return;
    if (endpoints_is_preferred(endpoints, slot))
        endpoints->current = slot;
    endpoints->at[slot].state = ENDPOINT_READY;
}

void endpoints_foreign(struct endpoints *endpoints, uint32_t slot)
{
    endpoints->at[slot].state = ENDPOINT_FOREIGN;
}

void endpoints_silent(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms)
{
    struct endpoint *endpoint = &endpoints->at[slot];
    if (endpoint->state != ENDPOINT_READY)
        return;
    endpoint->state = ENDPOINT_UNKNOWN;
    endpoint->hello_due_ms = now_ms;
    endpoints->refresh_due_ms = now_ms;
    endpoints->refresh_pause_ms = 0;
}

void endpoints_disconnected(struct endpoints *endpoints, uint32_t slot, uint64_t now_ms)
{
    endpoints_silent(endpoints, slot, now_ms);
    endpoints->at[slot].state = ENDPOINT_UNKNOWN;
}

bool endpoints_next(const struct endpoints *endpoints, uint32_t slot, uint32_t *next)
{
    for (uint32_t step = 1; step <= endpoints->count; step++) {
        uint32_t candidate = (slot + step) % endpoints->count;
        if (endpoints->at[candidate].state == ENDPOINT_READY) {
            *next = candidate;
            return true;
        }
    }
    return false;
}

static bool is_ready(const struct endpoints *endpoints, uint32_t slot)
{
    return slot < endpoints->count && endpoints->at[slot].state == ENDPOINT_READY;
}

/* Lower is better. */
static uint32_t priority_of(const struct endpoints *endpoints, uint32_t slot)
{
    uint32_t sources = endpoints->at[slot].sources;
    if (sources == 0)
        return UINT32_MAX;
    if ((sources & ENDPOINT_FROM_DNS) != 0)
        return endpoints->at[slot].priority;
    for (uint32_t each = 0; each < endpoints->count && sources == ENDPOINT_FROM_HELLO; each++)
        if ((endpoints->at[each].sources & ENDPOINT_FROM_DNS) != 0)
            return UINT32_MAX - 1;
    return 0;
}

static uint64_t position_of(const struct endpoint *endpoint)
{
    return (endpoint->sources & ENDPOINT_FROM_DNS) != 0 ? endpoint->rank : endpoint->hash;
}

static bool is_before(const struct endpoints *endpoints, uint32_t a, uint32_t b)
{
    if (priority_of(endpoints, a) != priority_of(endpoints, b))
        return priority_of(endpoints, a) < priority_of(endpoints, b);
    return position_of(&endpoints->at[a]) < position_of(&endpoints->at[b]);
}

bool endpoints_first(const struct endpoints *endpoints, uint64_t set, uint32_t *slot)
{
    bool is_found = false;
    for (uint32_t each = 0; each < endpoints->count; each++)
        if ((set >> each & 1) != 0 && (!is_found || is_before(endpoints, each, *slot))) {
            *slot = each;
            is_found = true;
        }
    return is_found;
}

bool endpoints_is_better(const struct endpoints *endpoints, uint32_t slot, int64_t further_ms,
                         bool is_returning)
{
    uint32_t current = endpoints->current;
    if (priority_of(endpoints, slot) != priority_of(endpoints, current))
        return is_returning && is_before(endpoints, slot, current);
    if (further_ms >= ENDPOINTS_FURTHER_MS || further_ms <= -ENDPOINTS_FURTHER_MS)
        return further_ms < 0;
    return is_returning && is_before(endpoints, slot, current);
}

bool endpoints_choose(struct endpoints *endpoints, bool spread, uint32_t avoid, uint32_t *slot)
{
    bool stay = !spread && is_ready(endpoints, endpoints->current) && endpoints->current != avoid;
    if (!stay) {
        uint32_t next;
        if (!endpoints_next(endpoints, endpoints->current, &next))
            return false;
        if (next == avoid && !endpoints_next(endpoints, next, &next))
            return false;
        endpoints->current = next;
    }
    *slot = endpoints->current;
    return true;
}
