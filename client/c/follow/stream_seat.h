/* stream_seat.h - decides whether a named follower may deliver changes, as far as that depends on
 * the other processes of its name (seat.h). */
#ifndef CLIENT_C_FOLLOW_STREAM_SEAT_H
#define CLIENT_C_FOLLOW_STREAM_SEAT_H

#include "client/c/handle/client.h"
#include "client/seat.h"

struct stream_seat {
    struct seat seat;
    bool is_active; /* as of the last step */
    bool has_logged;
    /* A position that was stored at this log time or later says nothing about this process's copy.
     */
    uint64_t foreign_ts;
    uint64_t stepped_ms;
    uint64_t standby_ms, standby_ts; /* since when it stands by, or 0; and the log time then */
    uint64_t probe_ms;               /* of the PING that must be answered after an absence, or 0 */
};

void stream_seat_open(struct stream_seat *own, struct ca *ca, const char *name);

/* Sends a claim if one is due, and sets `is_active`. */
void stream_seat_step(struct stream_seat *own, uint64_t now_ms);

/* Returns true if another process may have taken over. `report` is the position report that has
 * been unconfirmed since `sent_ms`, or NULL. */
bool stream_seat_is_suspect(const struct stream_seat *own, const struct client_request *report,
                            uint64_t sent_ms, uint64_t now_ms);

#endif
