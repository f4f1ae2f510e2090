/* hello.h - the reply to hello, which waits until the node knows its cluster. */
#ifndef API_HELLO_H
#define API_HELLO_H

#include "api/core/process.h"

void hello_open(struct api *api);
request_handler hello_request;
void hello_reply_to_early(struct api *api); /* call this in each iteration of the event loop */

/* Tells the waiting watchers where the members are, before they lose their only connection. */
void hello_say_goodbye(struct api *api);

#endif
