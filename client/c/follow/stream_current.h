/* stream_current.h - gives a follower its state from the current values of its tags, when the log
 * was trimmed and there is no checkpoint.
 *
 * A probe first fixes `until` at the head of the log. The follower then reads the current values
 * with ids up to `until`, and the log after it. A value is left out if it has been replaced by the
 * time its page is read, and the replacement is in the log after `until`. So the program's copy is
 * a state of the log only from the head at the last of these pages on. */
#ifndef CLIENT_C_FOLLOW_STREAM_CURRENT_H
#define CLIENT_C_FOLLOW_STREAM_CURRENT_H

#include "protocol/message.h"

/* Zeroed, the follower reads only the log. */
struct stream_current {
    bool is_probing;
    uint64_t until;
    uint64_t complete_id; /* the copy is complete when the follower has reached this position */
    uint32_t pause_ms;    /* the last pause while a node was building its index */
};

static inline bool stream_current_is_incomplete(const struct stream_current *current,
                                                uint64_t position)
{
    return current->is_probing || position < current->complete_id;
}

/* Turns the request for the page after `position` into one for current values, if those are due. */
void stream_current_set_request(const struct stream_current *current, uint64_t position,
                                struct message_list *list);

/* Returns true if the rows of this page of current values are for the program. Otherwise, ask again
 * after current->pause_ms. */
bool stream_current_on_page(struct stream_current *current, uint64_t position,
                            const struct message_list_is *page);

#endif
