#include "storage/apply/expiry.h"

#include "protocol/log/conditions.h"
#include "protocol/log/private_mark.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"

#define SESSION_PREFIX "_consul/alive/" /* see gateway/consul/layout.h */

_Static_assert((EXPIRY_STEPS - 2) * EXPIRY_STEP_MS > TTL_GUARANTEED_S * 1000, "the ring is enough");

void applied_times_add(struct applied_times *times, uint64_t now_ms, uint64_t last_id)
{
    if (times->count == 0 || times->steps[(times->count - 1) % EXPIRY_STEPS].before_ms <= now_ms)
        times->steps[times->count++ % EXPIRY_STEPS].before_ms = now_ms + EXPIRY_STEP_MS;
    times->steps[(times->count - 1) % EXPIRY_STEPS].last_id = last_id;
}

/* Returns true if the change was applied at least `age_ms` ago. */
static bool is_as_old(const struct expiry_clocks *clocks, uint64_t id, uint64_t age_ms)
{
    const struct applied_times *times = clocks->applied;
    uint64_t low = times->count - min_u64(times->count, EXPIRY_STEPS), high = times->count;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (times->steps[middle % EXPIRY_STEPS].last_id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low < times->count &&
           times->steps[low % EXPIRY_STEPS].before_ms + age_ms <= clocks->now_ms;
}

struct expiry expiry_of(const struct change *change, uint64_t id, uint64_t ts)
{
    uint64_t ttl_s = ttl_of(change);
    return (struct expiry){.due_ts = ts + ttl_s * 1000000000, .id = id, .ttl_s = ttl_s};
}

bool expiry_is_due(const struct expiry *expiry, const struct expiry_clocks *clocks)
{
    uint64_t guaranteed_ms = min_u64(expiry->ttl_s, TTL_GUARANTEED_S) * 1000;
    return expiry->due_ts <= clocks->log_ts && clocks->leading_ms >= guaranteed_ms &&
           is_as_old(clocks, expiry->id, guaranteed_ms);
}

bool expiry_is_restarted(struct span key, uint64_t ttl_s, const struct expiry_clocks *clocks)
{
    return clocks->leading_ms < ttl_s * 1000 && span_starts_with(key, SPAN_TEXT(SESSION_PREFIX));
}

void expiry_batch_close(struct expiry_batch *batch)
{
    bytes_close(&batch->bodies);
    bytes_close(&batch->conditions);
    bytes_close(&batch->changes);
}

void expiry_batch_add(struct expiry_batch *batch, const struct change *change, uint64_t id)
{
    SCOPED(bytes) headers = {0};
    if (private_mark_is_in(change->headers))
        private_mark_set((struct span){0}, &headers);
    const struct change deletion = {.has_key = true,
                                    .removes = true,
                                    .key = change->key,
                                    .tags = change->tags,
                                    .headers = bytes_span(&headers)};
    conditions_encode(&batch->conditions, &(struct condition){.name = change->key, .id = id});
    change_body_add(&batch->changes, &deletion);
    if (++batch->count == CONDITIONS_ANY_LEVEL_MAX)
        expiry_batch_finish(batch);
}

void expiry_batch_finish(struct expiry_batch *batch)
{
    SCOPED(bytes) expect = {0}, body = {0};
    if (batch->count == 0)
        return;
    conditions_encode_begin(&expect, batch->count);
    bytes_append_span(&expect, bytes_span(&batch->conditions));
    change_body_begin_on(&body, &(struct change_terms){.expect = bytes_span(&expect)},
                         batch->count);
    bytes_append_span(&body, bytes_span(&batch->changes));
    wire_pack_bin(&batch->bodies, bytes_span(&body));
    bytes_clear(&batch->conditions);
    bytes_clear(&batch->changes);
    batch->count = 0;
}
