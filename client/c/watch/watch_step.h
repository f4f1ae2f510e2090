/* watch_step.h - one request of a watch and its reply. The node, not the client, computes which
 * events the watch delivers. */
#ifndef CLIENT_C_WATCH_WATCH_STEP_H
#define CLIENT_C_WATCH_WATCH_STEP_H

#include "client/c/handle/client.h"
#include "client/private.h"

/* Returns CA_USAGE if the prefix or the cursor is invalid. Both may be NULL. */
enum ca_code watch_step_check(struct ca *ca, const char *prefix, const char *cursor);

/* Returns the request for the next step, or NULL if requests_open fails. The request borrows from
 * `step`. */
struct client_request *watch_step_open_request(struct ca *ca, const struct watch_step *step);

/* Handles the reply to a request from watch_step_open_request. Returns the reply's changes in
 * `page`, which the caller closes, and advances `step` to the position after them. Returns
 * ERR_NOMEM or ERR_BAD_MESSAGE without changing `step`. */
MUST_USE enum err watch_step_accept(struct ca *ca, const struct client_request *request,
                                    const struct message_watch_page *reply, struct watch_step *step,
                                    struct ca_page **page);

#endif
