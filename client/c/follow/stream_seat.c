#include "client/c/follow/stream_seat.h"

#include "common/clock.h"
#include "protocol/tables/consumer_seats.h"

#include <stdio.h>

enum {
    LOG_MS = 500,    /* a process that replaces a killed one waits for less than this */
    BRIEF_MS = 2000, /* and for less than this on a busy machine */
    LOST_MS = 15000, /* or than this, if the other one was lost with its machine or node */
    AWAY_MS = 3000,  /* a connection that is intact keeps its seat for longer than this */
    SILENT_MS = 1000,
};

void stream_seat_open(struct stream_seat *own, struct ca *ca, const char *name)
{
    seat_open(&own->seat, ca, name, (random_u64() & CONSUMER_PROCESS_MAX) | 1, false);
    own->foreign_ts = UINT64_MAX;
}

static void tell(const struct stream_seat *own, const char *text)
{
    char about[CLIENT_TEXT_MAX];
    snprintf(about, sizeof about, "%s: %s", own->seat.name, text);
    client_log(own->seat.ca, "consumer", about);
}

static void stand_by(struct stream_seat *own, uint64_t now_ms)
{
    if (own->standby_ms == 0) {
        own->standby_ms = now_ms;
        own->standby_ts = own->seat.ca->born;
    }
    if (own->has_logged || now_ms < own->standby_ms + LOG_MS)
        return;
    own->has_logged = true;
    tell(own, "standing by, because another process has this name, or had it a few seconds ago");
}

static void take_over(struct stream_seat *own, uint64_t now_ms)
{
    if (now_ms > own->standby_ms + BRIEF_MS)
        own->foreign_ts =
            min_u64(own->foreign_ts, now_ms > own->standby_ms + LOST_MS ? 0 : own->standby_ts + 1);
    if (own->has_logged)
        tell(own, "has become active");
    own->standby_ms = 0;
    own->has_logged = false;
}

/* After an absence, the end of the connection or `claim_again` arrives before the reply to a PING.
 * A program that is always absent must get changes too, so a reply is good until the next step. */
static void check_presence(struct stream_seat *own, uint64_t now_ms)
{
    struct conn *conn = &own->seat.ca->nodes[own->seat.slot].conn;
    if (own->probe_ms == 0 && now_ms >= own->stepped_ms + AWAY_MS)
        own->probe_ms = conn_probe(conn, now_ms);
    else if (conn->confirmed_ms >= own->probe_ms)
        own->probe_ms = 0;
}

void stream_seat_step(struct stream_seat *own, uint64_t now_ms)
{
    enum seat_state state = seat_step(&own->seat, now_ms);
    bool was_active = own->is_active;
    own->is_active = state == SEAT_ACTIVE;
    if (state == SEAT_STANDBY)
        stand_by(own, now_ms);
    if (state == SEAT_DEPOSED)
        own->foreign_ts = 0;
    if (own->is_active && own->standby_ms != 0)
        take_over(own, now_ms);
    if (own->is_active && was_active && !own->seat.is_unseated)
        check_presence(own, now_ms);
    else
        own->probe_ms = 0;
    own->stepped_ms = now_ms;
}

/* On a slow link, the reply waits behind pages. While those arrive, the node is not cut off. */
bool stream_seat_is_suspect(const struct stream_seat *own, const struct client_request *report,
                            uint64_t sent_ms, uint64_t now_ms)
{
    if (!own->is_active || own->probe_ms != 0)
        return true;
    if (report == NULL || own->seat.is_unseated)
        return false;
    const struct ca *ca = own->seat.ca;
    const struct node *node =
        &ca->nodes[report->slot < ca->endpoints.count ? report->slot : own->seat.slot];
    return now_ms >=
           max_u64(sent_ms, node->conn.received_ms) + SILENT_MS + client_allowance_ms(node);
}
