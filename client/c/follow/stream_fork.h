/* stream_fork.h - what a follower does when a node shows another history than its own. It delivers
 * nothing until fork_check.h has decided. */
#ifndef CLIENT_C_FOLLOW_STREAM_FORK_H
#define CLIENT_C_FOLLOW_STREAM_FORK_H

#include "client/c/follow/stream.h"

/* Leaves the stream, and starts `follow->fork`. */
void stream_fork_begin(struct ca_follow *follow);

/* Acts on the result of `follow->fork`. Returns false if the caller must handle its error. */
bool stream_fork_end(struct ca_follow *follow, uint64_t now);

#endif
