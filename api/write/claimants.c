#include "api/write/claimants.h"

#include "api/clients/clients.h"
#include "api/read/read.h"
#include "common/clock.h"
#include "protocol/tables/consumer_reports.h"
#include "protocol/tables/consumer_seats.h"

enum {
    CLAIMANTS_MAX = 2 * CONSUMER_SET_MAX,
    CLAIMANTS_OF_NAME_MAX = 256,
    CLAIMANTS_PER_CONSUMER = 4, /* the limit of a client, beyond one for each connection */
    UNTRACKED_REQUEST = 1,      /* clients would take a message without a number for a hello */
};

uint64_t seats_own(const struct api *api)
{
    return consumer_seats_of(api->state.node, api->seats.run);
}

struct claimant *claimants_add(struct api *api, struct span name, uint64_t process)
{
    struct claimant *claimant = bytes_zeroed(1, sizeof *claimant + name.size);
    memcpy(claimant->name, name.data, name.size);
    claimant->process = process;
    hash_table_add(&api->seats.claimants, &claimant->link, SPAN(claimant->name, name.size),
                   claimant);
    return claimant;
}

void claimants_forget(struct api *api, struct claimant *claimant)
{
    usage_release(&claimant->hold);
    hash_table_remove(&api->seats.claimants, &claimant->link);
    bytes_free(claimant);
}

struct frontend_route claimants_route_of(const struct claimant *claimant)
{
    return (struct frontend_route){
        .conn = claimant->conn, .keyed = claimant->keyed, .frames = claimant->frames};
}

void claimants_notify(struct api *api, const struct claimant *claimant, bool is_elsewhere)
{
    const struct frontend_route route = claimants_route_of(claimant);
    struct message notice = {.type = MESSAGE_CLAIM_AGAIN,
                             .request = UNTRACKED_REQUEST,
                             .claim_again = {claimant->process, is_elsewhere}};
    if (frontend_is_connected(&api->frontend, &route))
        frontend_reply(&api->frontend, &route, &notice);
}

struct seat_release *claimants_release_of(struct api *api, struct span name, uint64_t process,
                                          uint64_t *hash)
{
    *hash = hash_keyed(api->fingerprint_key, name) ^ process;
    return &api->seats.releases[*hash % COUNT_OF(api->seats.releases)];
}

/* ---- claims ---------------------------------------------------------------------------------- */

static struct refusal check_room(struct api *api, const struct frontend_route *route,
                                 uint32_t rivals)
{
    const struct usage *usage = limits_usage(api, route);
    if (rivals >= CLAIMANTS_OF_NAME_MAX)
        return REFUSED(ERR_BUSY, "256 processes already use this consumer name at this node");
    if (usage != NULL && usage->held[LIMIT_CONSUMERS] >=
                             usage->limits.at[LIMIT_CONNECTIONS] +
                                 CLAIMANTS_PER_CONSUMER * usage->limits.at[LIMIT_CONSUMERS])
        return REFUSED(ERR_BUSY, "this client has too many named followers open; close some, or "
                                 "sign its certificate with a higher --limit consumers=N");
    return api->seats.claimants.count < CLAIMANTS_MAX ? ALLOWED : REFUSED(ERR_BUSY, NULL);
}

static struct refusal note_claim(struct api *api, const struct frontend_route *route,
                                 const struct consumer_report *report)
{
    uint32_t rivals = 0;
    struct claimant *claimant = hash_table_find(&api->seats.claimants, report->name);
    for (; claimant != NULL && claimant->process != report->process; rivals++)
        claimant = hash_table_find_next(&claimant->link);
    struct refusal refusal = claimant == NULL ? check_room(api, route, rivals) : ALLOWED;
    if (refusal.err != ERR_NONE)
        return refusal;
    if (claimant == NULL)
        claimant = claimants_add(api, report->name, report->process);
    else if (claimant->conn != route->conn || claimant->keyed != route->keyed)
        claimants_notify(api, claimant, true);
    usage_release(&claimant->hold);
    claimant->hold = limits_hold(api, route, LIMIT_CONSUMERS);
    claimant->conn = route->conn;
    claimant->keyed = route->keyed;
    claimant->frames = route->frames;
    claimant->state = CLAIMANT_ASKING;
    claimant->release_ms = 0;
    return ALLOWED;
}

/* Below the feature level, the claimant is remembered, and is told when the level has risen. */
static struct refusal check_claim(struct api *api, const struct frontend_route *route,
                                  const struct consumer_report *report, uint64_t born)
{
    uint64_t hash;
    const struct seat_release *release =
        claimants_release_of(api, report->name, report->process, &hash);
    if (!consumer_reports_may_send(report, consumers_owner(api, route)))
        return REFUSED(ERR_DENIED, consumer_reports_explain(ERR_DENIED));
    if (!frontend_is_direct(route))
        return REFUSED(ERR_UNSUPPORTED, "a ZeroMQ proxy hides when a process ends; connect to the "
                                        "nodes directly, or through a TCP proxy");
    if (release->hash == hash && born < release->ts)
        return REFUSED(ERR_ABORTED, "this claim is older than the release of its process");
    if (!api->seats.has_level && !api->state.synced)
        return REFUSED(ERR_NOT_READY, "this node has not yet caught up with a leader");
    struct refusal refusal = note_claim(api, route, report);
    if (refusal.err == ERR_NONE && !api->seats.has_level)
        return REFUSED(ERR_UNSUPPORTED, "the cluster needs feature level 16; upgrade all servers");
    return refusal;
}

struct refusal claimants_on_put(struct api *api, const struct frontend_route *route,
                                struct entry *entry, struct bytes *body)
{
    struct consumer_report report;
    if (entry->kind != ENTRY_CONSUMER || consumer_reports_parse(entry->body, &report) != ERR_NONE)
        return ALLOWED;
    if (report.seat != 0 || report.vacate)
        return REFUSED(ERR_BAD_REQUEST, "seat, vacate: are set by the node");
    if (!report.claim && report.process != 0 && !api->seats.has_level)
        return REFUSED(ERR_NOT_READY, "this node waits for feature level 16");
    if (!report.claim)
        return ALLOWED;
    struct refusal refusal = check_claim(api, route, &report, entry->born);
    if (refusal.err != ERR_NONE)
        return refusal;
    if (report.sleeps)
        frontend_let_sleep(&api->frontend, route);
    report.seat = seats_own(api);
    consumer_reports_encode(&report, body);
    entry->body = bytes_span(body);
    random_fill(entry->txid, TXID_SIZE); /* an attempt at another node has another seat */
    return ALLOWED;
}
