#include "client/c/nodes/older_nodes.h"

#include "common/clock.h"

bool older_nodes_is_reply(const struct message *request, const struct message *reply)
{
    switch (request->type) {
    case MESSAGE_LIST:
        if (reply->type == MESSAGE_FAILED)
            return request->list.current && span_is(reply->failed.error, err_name(ERR_TRUNCATED));
        return reply->type == MESSAGE_LIST_IS &&
               !(request->list.current == reply->list_is.is_current &&
                 span_equal(request->list.key, reply->list_is.key) &&
                 span_equal(request->list.prefix, reply->list_is.prefix));
    case MESSAGE_ESTIMATE:
        return reply->type == MESSAGE_ESTIMATE_IS &&
               !(span_equal(request->estimate.key, reply->estimate_is.key) &&
                 span_equal(request->estimate.prefix, reply->estimate_is.prefix));
    case MESSAGE_HEAD:
        return reply->type == MESSAGE_HEAD_IS && message_head_searches(&request->head) &&
               !reply->head_is.searched;
    case MESSAGE_WATCH_KEYS:
    case MESSAGE_SCAN_AT:
    case MESSAGE_KEY_HISTORY:
    case MESSAGE_WRITER_NAME:
    case MESSAGE_CONSUMER_PAGE:
    case MESSAGE_PRESENCE_PAGE:
        return reply->type == MESSAGE_FAILED &&
               span_is(reply->failed.error, err_name(ERR_UNKNOWN_VERB));
    default:
        return false;
    }
}

static bool has_node_to_ask(const struct ca *ca, const struct client_request *request)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        bool is_ruled_out = (request->older_nodes >> slot & 1) != 0 ||
                            ca->endpoints.at[slot].state == ENDPOINT_FOREIGN;
        bool is_unreachable = ca->nodes[slot].conn.failure != NULL;
        if (!is_ruled_out && (!is_unreachable || request->was_supported))
            return true;
    }
    return false;
}

static const char *advice_for(const struct message *request)
{
    if (request->type == MESSAGE_LIST && request->list.current)
        return "no reachable server lists the current values of a tag; upgrade the servers to "
               "1.3.0 or later";
    switch (request->type) {
    case MESSAGE_WATCH_KEYS:
        return "no reachable server supports watches; upgrade the servers to 0.3.0 or later";
    case MESSAGE_SCAN_AT:
        return "no reachable server supports reads at a point in the past; upgrade the servers to "
               "0.3.0 or later";
    case MESSAGE_KEY_HISTORY:
        return "no reachable server supports the history of a key; upgrade the servers to 0.3.0 or "
               "later";
    case MESSAGE_WRITER_NAME:
        return "no reachable server knows the names of writers; upgrade the servers to 0.4.0 or "
               "later";
    case MESSAGE_CONSUMER_PAGE:
        return "no reachable server can tell which consumers have a change; upgrade the servers to "
               "0.3.0 or later";
    case MESSAGE_PRESENCE_PAGE:
        return "this server does not record which watchers are running; upgrade it to 0.5.0 or "
               "later";
    case MESSAGE_HEAD:
        return "no reachable server can find the newest change of a prefix; upgrade the servers to "
               "0.4.0 or later";
    default:
        return "no reachable server supports filters by key or prefix; upgrade the servers to "
               "0.3.0 or later";
    }
}

void older_nodes_on_reply(struct ca *ca, struct client_request *request, uint32_t slot,
                          uint32_t send)
{
    request->older_nodes |= (uint64_t)1 << slot;
    const struct attempt_refusal refusal = {
        .error = ERR_UNSUPPORTED, .retryable = !request->pinned && has_node_to_ask(ca, request)};
    client_describe_error(&request->result.error, ERR_UNSUPPORTED, advice_for(&request->message));
    attempt_refused(&request->attempt, send, &refusal, clock_now_ms(), (uint32_t)request->number);
    if (request->attempt.state == ATTEMPT_FAILED)
        requests_finish(ca, request, NULL);
    else if (request->was_supported)
        /* Another node has served such a request before. Discard E_UNSUPPORTED, so that the request
         * fails with a timeout if that node stays unreachable. */
        request->attempt.has_error = false;
}
