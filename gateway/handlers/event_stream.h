/* event_stream.h - server-sent events: a reply that goes on.
 *
 * A stream holds one position, and at most a page of changes that the reader has not taken yet. */
#ifndef GATEWAY_HANDLERS_EVENT_STREAM_H
#define GATEWAY_HANDLERS_EVENT_STREAM_H

#include "gateway/http/http_request.h"

#include <sys/types.h>

/* True for GET /changes with Accept: text/event-stream. */
bool event_stream_is_wanted(const struct http_request *request);

/* The step of GET /changes with Accept: text/event-stream. request->stream is set when it can
 * begin; else the reply is an error that ends it for good. */
http_step event_stream_start;

/* Copies what is next, up to `max` bytes. 0: the request is suspended. -1: the end. */
ssize_t event_stream_read(struct http_request *request, char *to, size_t max);

void event_stream_close(struct http_request *request);

#endif
