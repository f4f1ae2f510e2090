#include "api/core/deferral.h"

#include "protocol/tables/consumer_set.h"

static const uint8_t CALL_PREFIX[] = {'p', 'o', 's', 'i', 't', 'i', 'o', 'n'};

bool deferral_is_allowed(const struct deferral *deferral, uint64_t now_ms)
{
    return deferral->tenants > CONSUMER_DEFERRAL_COUNT && now_ms >= deferral->paused_until_ms;
}

bool deferral_is_settling(const struct deferral *deferral, uint64_t now_ms)
{
    return now_ms >= deferral->paused_until_ms || now_ms < deferral->settled_ms;
}

bool deferral_call(struct deferral *deferral, uint64_t now_ms, struct entry *call)
{
    deferral->is_asked = false;
    if (now_ms < deferral->next_call_ms)
        return false;
    deferral->next_call_ms = now_ms + DEFERRAL_CALL_MS;
    call->kind = ENTRY_ABORT;
    memcpy(call->txid, CALL_PREFIX, sizeof CALL_PREFIX);
    return true;
}

void deferral_on_aborted(struct deferral *deferral, const uint8_t txid[TXID_SIZE], uint64_t now_ms)
{
    if (memcmp(txid, CALL_PREFIX, sizeof CALL_PREFIX) != 0)
        return;
    if (now_ms >= deferral->paused_until_ms)
        deferral->settled_ms = now_ms + DEFERRAL_SETTLE_MS;
    deferral->paused_until_ms = now_ms + DEFERRAL_PAUSE_MS;
    deferral->next_call_ms = now_ms + DEFERRAL_CALL_MS;
}
