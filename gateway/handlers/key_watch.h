/* key_watch.h - GET /watch: the state of a prefix and then its changes, as server-sent events.
 *
 * The nodes decide on scans and resets (storage/reads/). Once a watch is synced, it waits in the
 * ring and takes its changes from there. A synced event needs an id that a node has confirmed as
 * the end of a put; the watches share these confirmations through the ring, so most watches need
 * not query a node. */
#ifndef GATEWAY_HANDLERS_KEY_WATCH_H
#define GATEWAY_HANDLERS_KEY_WATCH_H

#include "gateway/http/http_request.h"

/* Handles GET /watch. Sets request->stream or an error reply, as event_stream_start does. */
http_step key_watch_start;

#endif
