/* stream_state.h - what a follower of ca_follow_state returns besides the changes of the log: a
 * reset, and the rows of a checkpoint. */
#ifndef CLIENT_C_FOLLOW_STREAM_STATE_H
#define CLIENT_C_FOLLOW_STREAM_STATE_H

#include "client/c/follow/stream.h"

/* Makes an open follower one of the state. It begins with a reset unless it `has_cursor`, or is a
 * consumer with a stored position. CA_NOMEM, CA_REFUSED: there is no room for a checkpoint. */
enum ca_code stream_state_open(struct ca_follow *follow, bool has_cursor);

/* True: stream_state_next has something to do before the log is read. */
bool stream_state_is_due(const struct ca_follow *follow);

/* CA_OK: lends a row of the checkpoint.  CA_RESET.  CA_AGAIN: nothing to return now; it has waited
 * up to wait_ms. Otherwise the follower has ended. */
enum ca_code stream_state_next(struct ca_follow *follow, uint32_t wait_ms,
                               const struct ca_row **row);

void stream_state_close(struct ca_follow *follow);

#endif
