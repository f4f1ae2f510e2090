/* reply_filter.h - filters replies for a client that may read only some tags or keys.
 *
 * Changes, rules and checkpoints outside the client's permissions are left out, as if they did not
 * exist. Change hashes are replaced with zeros, including in cursors: with two real hashes, the
 * client could confirm a guess about the change between them. Ids, timestamps, counts and sizes are
 * not hidden. Pure. */
#ifndef API_CORE_REPLY_FILTER_H
#define API_CORE_REPLY_FILTER_H

#include "protocol/log/certificate.h"
#include "protocol/log/cursor.h"
#include "protocol/message.h"

/* The buffers that a filtered reply points into. They are valid until the next reply is
 * filtered. */
struct reply_filter {
    struct bytes lists[2];
    char cursors[2][CURSOR_TEXT_MAX];
};

void reply_filter_close(struct reply_filter *filter);

/* Returns true for the replies to a watch and to reads of the past. No change is ever left out of
 * them, so the caller must not send them unless the client may read all keys of the request. */
bool reply_filter_is_all_or_nothing(enum message_type type);

/* Filters a watch page as reply_filter_apply does; the result is the same for all clients. `hidden`
 * is an optional cache for the filtered changes. If `*hidden` is set, the page uses that blob;
 * otherwise a new blob is stored in `*hidden`. The caller releases that blob, and may reuse it only
 * for a page with the same changes. */
void reply_filter_watch_page(struct reply_filter *filter, struct blob **hidden,
                             struct message_watch_page *page);

/* Filters `reply` in place. `by_key` means that the request named a key or prefix within the
 * client's `read_keys`. */
void reply_filter_apply(struct reply_filter *filter, const struct certificate *client, bool by_key,
                        struct message *reply);

#endif
