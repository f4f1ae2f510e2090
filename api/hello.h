/* hello.h - handles the `hello` request. The reply is delayed until the node knows which cluster it
 * belongs to. */
#ifndef API_HELLO_H
#define API_HELLO_H

#include "api/core/process.h"

void hello_open(struct api *api);
request_handler hello_request;
void hello_reply_to_early(struct api *api); /* call this in each iteration of the event loop */

/* Sends an unsolicited hello reply, which lists the members' endpoints, to each waiting watcher. A
 * watcher is connected only to this node, so it needs these endpoints before the connection
 * closes. */
void hello_say_goodbye(struct api *api);

#endif
