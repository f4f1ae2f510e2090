/* lost_seats.c - frees the seats that no connection can release any more (consumer_seats.h).
 *
 * A node vacates those of its earlier runs, and the leader those of nodes that are silent or not
 * members. The processes that are still alive have claimed their names again by then. */
#include "api/write/write.h"

#include "api/write/claimants.h"
#include "protocol/tables/consumer_forks.h"
#include "protocol/tables/consumer_seats.h"

enum {
    GRACE_MS = 5000,  /* counted while there is a leader, because a claim needs one */
    SILENT_MS = 7000, /* since the leader has heard the node, or was elected */
    VACATE_MS = 1000,
};

static struct consumer_seat_count in_use_at(const struct seats *seats, size_t offset)
{
    struct consumer_seat_count count = {0};
    if (offset + sizeof count <= seats->in_use.size)
        memcpy(&count, seats->in_use.data + offset, sizeof count);
    return count;
}

/* `members` is NULL unless the leader has just listed them. */
static bool is_lost(const struct api *api, uint64_t seat, const struct member_list *members)
{
    if (consumer_seats_is_at(seat, api->state.node))
        return seat != seats_own(api);
    for (uint32_t i = 0; members != NULL && i < members->count; i++)
        if (consumer_seats_is_at(seat, members->at[i].node))
            return members->at[i].silent_ms >= SILENT_MS;
    return members != NULL && members->count > 0;
}

static void vacate_lost(struct api *api, const struct member_list *members)
{
    struct seats *seats = &api->seats;
    uint64_t now_ms = api_now_ms(api);
    if (seats->led_ms == 0 || now_ms < max_u64(seats->led_ms + GRACE_MS, seats->vacate_ms))
        return;
    struct consumer_seat_count count;
    for (size_t at = 0; (count = in_use_at(seats, at)).seat != 0; at += sizeof count) {
        if (!is_lost(api, count.seat, members))
            continue;
        seats->vacate_ms = now_ms + (count.rows > CONSUMER_VACATE_MAX ? 0 : VACATE_MS);
        writes_propose_report(api, (struct consumer_report){.name = SPAN_TEXT(CONSUMER_FORKS_ALL),
                                                            .seat = count.seat,
                                                            .vacate = true});
    }
}

static bool leads(const struct api *api)
{
    return api->state.leader != 0 && api->state.leader == api->state.node;
}

bool lost_seats_need_members(const struct api *api)
{
    struct consumer_seat_count count;
    for (size_t at = 0; (count = in_use_at(&api->seats, at)).seat != 0; at += sizeof count)
        if (!consumer_seats_is_at(count.seat, api->state.node))
            return leads(api);
    return false;
}

void lost_seats_on_members(struct api *api)
{
    if (leads(api))
        vacate_lost(api, &api->member_list);
}

void lost_seats_tick(struct api *api)
{
    struct seats *seats = &api->seats;
    if (api->state.leader == 0 || !api->state.synced)
        seats->led_ms = 0;
    else if (seats->led_ms == 0)
        seats->led_ms = api_now_ms(api);
    vacate_lost(api, NULL);
}
