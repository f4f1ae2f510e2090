/* key_requests.h - checks the requests watch_keys, scan_at and key_history, and turns them into
 * queries. Like request.h, this module does no I/O. */
#ifndef API_CORE_KEY_REQUESTS_H
#define API_CORE_KEY_REQUESTS_H

#include "api/core/request.h"

struct refusal key_requests_watch(const struct node_state *state,
                                  const struct message_watch_keys *watch, struct read_query *out);
struct refusal key_requests_scan_at(const struct node_state *state,
                                    const struct message_scan_at *scan, struct read_query *out);
struct refusal key_requests_history(const struct node_state *state,
                                    const struct message_key_history *history,
                                    struct read_query *out);

#endif
