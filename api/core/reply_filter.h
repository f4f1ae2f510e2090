/* reply_filter.h - removes from a reply what a client may not know, who may read only some tags
 * or keys.
 *
 * Changes, rules and checkpoints outside of its terms are left out, as if they did not exist.
 * Change hashes become zeros, also in cursors: with two real ones it could confirm a guess of the
 * change between them. Ids, times and amounts are no secret. Pure. */
#ifndef API_CORE_REPLY_FILTER_H
#define API_CORE_REPLY_FILTER_H

#include "protocol/log/certificate.h"
#include "protocol/log/cursor.h"
#include "protocol/message.h"

/* What a filtered reply lends; valid until the next one. */
struct reply_filter {
    struct bytes lists[2];
    char cursors[2][CURSOR_TEXT_MAX];
};

void reply_filter_close(struct reply_filter *filter);

/* Returns true for the replies to a watch and to reads of the past. No change is ever left out of
 * them, so the caller must not send them unless the client may read all keys of the request. */
bool reply_filter_is_all_or_nothing(enum message_type type);

/* Does what reply_filter_apply does for a watch page, which is the same for all clients. If
 * `hidden` is not NULL, the filtered changes are taken from there, or are stored there if it has
 * none yet. The caller releases them, and must use them only for these same changes. */
void reply_filter_watch_page(struct reply_filter *filter, struct blob **hidden,
                             struct message_watch_page *page);

/* `by_key`: the request named a key or prefix within the client's `read_keys`. */
void reply_filter_apply(struct reply_filter *filter, const struct certificate *client, bool by_key,
                        struct message *reply);

#endif
