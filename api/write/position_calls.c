/* position_calls.c - counts the tenants that wait at this node, and proposes the calls for their
 * positions (deferral.h). */
#include "api/write/write.h"

#include "api/clients/clients.h"
#include "common/clock.h"
#include "protocol/tables/consumer_set.h"

enum { COUNT_MS = 1000 };

/* Stops counting when there are enough. */
static uint32_t count_tenants(struct api *api)
{
    const struct usage *found[CONSUMER_DEFERRAL_COUNT + 1];
    uint32_t count = 0;
    for (uint32_t i = 0; i < api->pending_reads.high && count < COUNT_OF(found); i++) {
        const struct pending_read *pending = api->pending_reads.slots[i];
        if (pending == NULL || pending->kind != READ_KIND_POLL || !pending->query.can_defer)
            continue;
        uint32_t known = 0;
        found[count] = limits_usage(api, &pending->route);
        while (found[known] != found[count])
            known++;
        count += known == count && found[count] != NULL;
    }
    return count;
}

void position_calls_tick(struct api *api)
{
    struct deferral *deferral = &api->deferral;
    struct entry call = {.born = api->state.ts};
    if (api_now_ms(api) >= deferral->next_count_ms) {
        deferral->tenants = api_may_have_deferring_followers(api) ? count_tenants(api) : 0;
        deferral->next_count_ms = api_now_ms(api) + COUNT_MS;
    }
    if (deferral->tenants > CONSUMER_DEFERRAL_COUNT || deferral->until_ns == 0 ||
        !api->state.synced)
        deferral->until_ns = log_time_now(api);
    if (!deferral->is_asked)
        return;
    random_fill(call.txid, TXID_SIZE);
    if (deferral_call(deferral, api_now_ms(api), &call))
        writes_propose_own(api, &api->pending_aborts, &call);
}
