/* seat_notice.c - passes a node's `claim_again` to the seats of its process (seat.h). */
#include "client/seat.h"

#include "client/c/handle/client.h"

void seat_on_notice(struct ca *ca, uint32_t slot, const struct message_claim_again *notice)
{
    _Static_assert(ENDPOINTS_MAX <= 64, "each slot has a bit");
    struct seat *seat = hash_table_find(&ca->seats, SPAN(&notice->process, sizeof notice->process));
    for (; seat != NULL; seat = hash_table_find_next(seat->link)) {
        seat->notices |= UINT64_C(1) << slot;
        if (!notice->is_elsewhere || slot != seat->slot || seat->request != NULL)
            continue;
        seat->is_elsewhere = !seat->has_strays;
        seat->has_strays = false;
    }
}
