/* key_watch.h - GET /watch: streams the current keys under a prefix, and then their changes, as
 * server-sent events.
 *
 * The nodes decide when a watch must scan the keys or start over (storage/reads/). Once a watch has
 * caught up, it takes further changes from the gateway's shared buffer of recent changes
 * (change_ring.h).
 *
 * A `synced` event tells the client that it has all changes up to a given id. Before the event is
 * sent, a node must confirm that this id does not lie in the middle of a put with several changes.
 * The shared buffer also caches these confirmations, so most watches need not query a node. */
#ifndef GATEWAY_HANDLERS_KEY_WATCH_H
#define GATEWAY_HANDLERS_KEY_WATCH_H

#include "gateway/http/http_request.h"

/* Handles GET /watch. Sets request->stream or an error reply, as event_stream_start does. */
http_step key_watch_start;

#endif
