/* key_read.h - steps that read the collection: keys as they are or were, and their history. */
#ifndef GATEWAY_HANDLERS_KEY_READ_H
#define GATEWAY_HANDLERS_KEY_READ_H

#include "gateway/http/http_request.h"

/* Returns true if the token may read every change of this key or prefix. Otherwise the reply says
 * that `what`, which would be wrong if it were filtered by tags, needs that permission. */
bool key_read_allow_all(struct http_request *request, struct span key_or_prefix, const char *what);

http_step keys_read_start;   /* GET /keys */
http_step key_read_start;    /* GET /keys/KEY */
http_step key_history_start; /* GET /history/KEY */

#endif
