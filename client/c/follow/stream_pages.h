/* stream_pages.h - the requests of a follower for pages of the log, and their replies. A follower
 * reads pages to catch up, and wherever it has no live stream. */
#ifndef CLIENT_C_FOLLOW_STREAM_PAGES_H
#define CLIENT_C_FOLLOW_STREAM_PAGES_H

#include "client/c/follow/stream.h"

/* Requests the pages after the position. The first reply sets follow->page, or follow->error. */
void stream_pages_request(struct ca_follow *follow);

/* Requests the head of the log. The reply moves the position there. */
void stream_pages_request_head(struct ca_follow *follow);

/* Call this after closing a finished follow->page. Sets it to the next page that has arrived. */
void stream_pages_on_page_end(struct ca_follow *follow);

/* Schedules a retry, or ends the follower if a retry cannot help. */
void stream_pages_on_error(struct ca_follow *follow, const struct ca_error *error);

#endif
