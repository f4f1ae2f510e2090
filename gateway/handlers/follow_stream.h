/* follow_stream.h - sends the events of GET /follow from a given id on.
 *
 * Whether a follower resumes, is reset or fails is decided only when its stream begins
 * (follow_start.h). A stream that later meets a trim, a new history or other tags in the gateway's
 * certificate sends its position, and ends. */
#ifndef GATEWAY_HANDLERS_FOLLOW_STREAM_H
#define GATEWAY_HANDLERS_FOLLOW_STREAM_H

#include "gateway/handlers/follow_rule.h"
#include "gateway/http/http_request.h"

enum follow_page {
    FOLLOW_PAGE_SENT,
    FOLLOW_PAGE_EARLY,  /* the node lags, or builds its index of current values */
    FOLLOW_PAGE_FORKED, /* the history or the filter of the stream has ended */
    FOLLOW_PAGE_FAILED, /* see the error */
};

/* Returns follow_filter of the request's tags, or else of those in the certificate of `ca`. */
uint64_t follow_stream_filter(const struct http_request *request, const struct ca *ca,
                              bool is_copy);

/* Makes a stream the reply to the request. The caller continues with event_stream_begin, and the
 * job `begin`, which is repeated for a worker (follow_seat.h). */
void follow_stream_open(struct http_request *request, http_job *begin);

/* Moves the stream to `id`, and sends the page after it, preceded by `reset` if `resets` is true.
 * Sends nothing unless it returns FOLLOW_PAGE_SENT, and can then be called again. */
enum follow_page follow_stream_send_from(struct http_request *request, struct reader *reader,
                                         const struct follow_id *id, bool resets,
                                         struct ca_error *error);

/* The copy is stale while the relay of one of these databases is late (machine_cache.h). */
void follow_stream_set_databases(struct http_request *request, struct span identities);

/* `text` must need no escaping in JSON. */
void follow_stream_warn(struct http_request *request, const char *text);

#endif
