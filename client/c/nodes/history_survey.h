/* history_survey.h - decides whether a watch may follow a node into another history.
 *
 * Restoring from a backup starts a new history of the log, with a new history id. A single node
 * that was restored by mistake looks like a restored cluster. So before a watch accepts a page of
 * another history, the handle asks its other endpoints for a linearizable read of the log's head,
 * which only a node with a leader can serve. This is the "survey". If one of those nodes still has
 * the watch's history, the watch continues at that node. All watches of a handle share one
 * survey. */
#ifndef CLIENT_C_NODES_HISTORY_SURVEY_H
#define CLIENT_C_NODES_HISTORY_SURVEY_H

#include "client/c/nodes/endpoints.h"

struct ca;
struct client_request;
struct message;
struct message_hello_is;

struct history_survey {
    /* For each endpoint, the history id that it reported while it had a leader, or 0 if unknown. */
    uint64_t histories[ENDPOINTS_MAX];
    uint32_t pending; /* requests in flight */
    uint64_t began_ms;
    uint64_t expires_ms; /* the result applies to requests that were sent before this time */
};

/* Looks at each reply before it is used. Returns true if the reply must be ignored, because the
 * request will be sent again. */
bool history_survey_on_reply(struct ca *ca, struct client_request *request, uint32_t slot,
                             uint32_t send, const struct message *reply);

/* Records the history of a node, and logs a warning if another node has a different history. */
void history_survey_on_hello(struct ca *ca, uint32_t slot, const struct message_hello_is *hello);

#endif
