/* reply_filter.h - removes from a reply what a client may not know, who may read only some tags.
 *
 * Changes, rules and checkpoints outside of its terms are left out, as if they did not exist.
 * Change hashes become zeros, also in cursors: with two real ones it could confirm a guess of the
 * change between them. Ids, times and amounts are no secret. Pure. */
#ifndef API_REPLY_FILTER_H
#define API_REPLY_FILTER_H

#include "protocol/log/cursor.h"
#include "protocol/message.h"
#include "protocol/log/terms.h"

/* What a filtered reply lends; valid until the next one. */
struct reply_filter {
    struct bytes lists[2];
    char cursors[2][CURSOR_TEXT_MAX];
};

void reply_filter_close(struct reply_filter *filter);

void reply_filter_apply(struct reply_filter *filter, const struct terms *read,
                        struct message *reply);

#endif
