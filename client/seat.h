/* seat.h - claims a consumer name for a process. The node decides who gets it (consumer_seats.h).
 *
 * The claim is sent again when the node says so, and when its connection has ended. Until it has
 * succeeded, no change may be delivered. This header is not installed. */
#ifndef CLIENT_SEAT_H
#define CLIENT_SEAT_H

#include "client/changeagent.h"

struct client_request;
struct hash_link;
struct message_claim_again;

enum seat_state : uint8_t {
    SEAT_ASKING, /* a claim is open or due */
    SEAT_ACTIVE,
    SEAT_STANDBY,
    /* Another process has been active, or the position was moved. Nothing is claimed until
     * seat_start_over. */
    SEAT_DEPOSED,
    SEAT_FAILED, /* see `error` */
};

struct seat {
    struct hash_link *link; /* in ca->seats */
    struct ca *ca;          /* NULL while the seat is closed */
    const char *name;       /* borrowed */
    uint64_t process;
    enum seat_state state;
    bool resumes;     /* the process has been active, and knows of no other since */
    bool is_unseated; /* the node cannot exclude other processes, so this one is simply active */
    bool is_copy;     /* the follower gets departures; the owner sets this before the first step */
    bool has_claimed, was_denied;
    bool has_strays;   /* a claim was sent more than once, so it may yet arrive at another node */
    bool is_elsewhere; /* the process has claimed through another handle, which then has the seat */
    bool has_failed;   /* the last claim got no answer */
    uint32_t slot;     /* the connection of the last answer, and when that was opened */
    uint64_t began_ms, due_ms;
    uint64_t notices; /* a bit for each slot that has sent `claim_again` since the last claim */
    struct client_request *request;
    struct ca_error error;
};

void seat_open(struct seat *seat, struct ca *ca, const char *name, uint64_t process, bool resumes);

/* Sends nothing. Returns true if the process may have claimed, and must send a release. */
bool seat_close(struct seat *seat);

/* Closes the seat, and sends the release in the background. */
void seat_release(struct seat *seat);

/* Sends a claim if one is due. */
enum seat_state seat_step(struct seat *seat, uint64_t now_ms);

/* Call this when a report has failed with E_LOCKED. */
void seat_claim_again(struct seat *seat);

/* A deposed process claims as a new one. It must read the position again once it is active. */
void seat_start_over(struct seat *seat);

/* The `process` of a report. */
static inline uint64_t seat_process(const struct seat *seat)
{
    return seat->is_unseated ? 0 : seat->process;
}

/* Promises to poll the handle every second, also while a change is processed. Its processes then
 * lose their names soon if the program freezes. */
void seat_promise_polls(struct ca *ca);

/* The state of a follower's seat. A follower without a name is always active. */
enum seat_state seat_of_follower(const struct ca_follow *follow);

/* For the handle. */
void seat_on_notice(struct ca *ca, uint32_t slot, const struct message_claim_again *notice);

#endif
