/* stream_place.h - the stored position of a follower that is a named consumer.
 *
 * The follower starts at the position that the cluster has. A new consumer stores its start before
 * it returns a change, so that a restart cannot begin at a later one. Changes are done when the
 * program asks for the next one, and the position is sent at most once a second, and at the end. */
#ifndef CLIENT_C_FOLLOW_STREAM_PLACE_H
#define CLIENT_C_FOLLOW_STREAM_PLACE_H

#include "client/c/follow/stream.h"

/* Makes a follower a consumer. CA_USAGE: the name is not valid.  CA_NOMEM. */
enum ca_code stream_place_open(struct ca_follow *follow, const struct ca_follow_options *options);

/* Returns false until the stored position was read. Nothing else may be requested before. */
bool stream_place_is_known(const struct ca_follow *follow);

/* Returns true if no change may be returned yet, because a position must be stored first. It also
 * sends and receives what is due, so that this happens while changes keep coming. */
bool stream_place_holds_back(struct ca_follow *follow, uint64_t now);

/* The program has called for the next change, or is about to get control back. */
void stream_place_enter(struct ca_follow *follow, uint64_t now);
void stream_place_leave(struct ca_follow *follow);

/* All changes that were returned are done. */
void stream_place_done(struct ca_follow *follow);

/* A reset begins, and nothing is stored until the state is complete. With `forget`, the stored
 * position is removed first: after a crash, it would look like a position to resume at. */
void stream_place_suspend(struct ca_follow *follow, bool forget);
void stream_place_resume(struct ca_follow *follow);

/* Sends the last position, and waits a moment for the reply. */
void stream_place_close(struct ca_follow *follow);

#endif
