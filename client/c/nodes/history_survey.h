/* history_survey.h - decides whether a watch may accept data from a node whose log has a different
 * history id.
 *
 * Restoring from a backup starts a new history of the log, with a new history id. To a client, a
 * single node that was restored by mistake looks like a restored cluster. So before a watch accepts
 * a page of another history, the handle asks its other endpoints for a linearizable read of the
 * log's head. This round of requests is the "survey". Only nodes that have a leader can answer it.
 * If a node that answers still has the watch's history, the watch continues at that node. All
 * watches and followers of a handle share one survey. */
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
    /* The survey's result is reused for watch requests that were sent before this time. */
    uint64_t expires_ms;
};

/* The node in `slot` has a leader and the history `offered`, as it has told a request that was sent
 * at `sent_ms`. Starts a survey if necessary, and returns true once it has a result: `*found` is
 * then a node that serves `wanted`, or CLIENT_ANY. */
bool history_survey_find(struct ca *ca, uint64_t wanted, uint32_t slot, uint64_t offered,
                         uint64_t sent_ms, uint32_t *found);

/* Looks at each reply before it is used. Returns true if the reply must be ignored, because the
 * request will be sent again. */
bool history_survey_on_reply(struct ca *ca, struct client_request *request, uint32_t slot,
                             uint32_t send, const struct message *reply);

/* Records the history of a node, and logs a warning if another node has a different history. */
void history_survey_on_hello(struct ca *ca, uint32_t slot, const struct message_hello_is *hello);

#endif
