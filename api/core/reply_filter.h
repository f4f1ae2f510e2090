/* reply_filter.h - filters replies for a client that may read only some tags or keys.
 *
 * Changes, rules and checkpoints outside the client's permissions are left out, as if they did not
 * exist. Change hashes are replaced with zeros, including in cursors: with two real hashes, the
 * client could confirm a guess about the change between them. Ids, timestamps, counts and sizes are
 * not hidden. This module does no I/O. */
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

/* Returns true for the replies to watch_keys, scan_at and key_history. The filter never removes a
 * change from these replies, so the caller may send them only if the client may read every key that
 * the request covers. */
bool reply_filter_is_all_or_nothing(enum message_type type);

/* Filters a watch page as reply_filter_apply does; the result is the same for all clients. `hidden`
 * may be NULL; otherwise it caches the page's changes with their hashes zeroed. If `*hidden` is
 * NULL, a new blob is stored there; if not, the existing blob is used. The caller must release the
 * blob, and may reuse it only for a page with the same changes. */
void reply_filter_watch_page(struct reply_filter *filter, struct blob **hidden,
                             struct message_watch_page *page);

/* Returns true if reply_filter_apply lets a get return this row. */
bool reply_filter_shows(const struct certificate *client, bool by_key, struct span row);

/* Filters `reply` in place. `by_key` means that the request named a key or prefix within the
 * client's `read_keys`. */
void reply_filter_apply(struct reply_filter *filter, const struct certificate *client, bool by_key,
                        struct message *reply);

#endif
