/* manual_ack.h - decides which position a named consumer may store if the program acknowledges its
 * changes by itself.
 *
 * Between two resets, the ids of the returned changes ascend, so one id covers all before it. A
 * reset counts as id 0. It is followed by the rows of a state, which give no position until all of
 * them are acknowledged. */
#ifndef CLIENT_C_FOLLOW_MANUAL_ACK_H
#define CLIENT_C_FOLLOW_MANUAL_ACK_H

#include "client/changeagent.h"

/* The ids are -1 while there is none. */
struct manual_ack {
    uint64_t resets; /* counted from a random number, so that a token fits only its follower */
    int64_t delivered, acked;
    int64_t state_last; /* the last row of the state */
    int64_t state_end;  /* the position that acknowledging `state_last` reaches */
    uint64_t batches;   /* the acknowledgments since the end of the last page */
};

void manual_ack_begin(struct manual_ack *acks);

/* Call these for everything that is returned to the program. */
void manual_ack_on_reset(struct manual_ack *acks);
void manual_ack_on_change(struct manual_ack *acks, uint64_t id, bool is_state);

/* The token of what was returned last. */
struct ca_token manual_ack_token(const struct manual_ack *acks);

/* Ignores a token from before a reset, or of another follower. */
void manual_ack_take(struct manual_ack *acks, struct ca_token token);

/* Lowers the follower's `position` to the one that may be stored. Returns false if there is none.
 */
bool manual_ack_limit(const struct manual_ack *acks, uint64_t *position);

#endif
