/* key_read.h - handlers that read the current or past values of keys, and their history. */
#ifndef GATEWAY_HANDLERS_KEY_READ_H
#define GATEWAY_HANDLERS_KEY_READ_H

#include "gateway/http/http_request.h"

http_step keys_read_start;   /* GET /keys */
http_step key_read_start;    /* GET /keys/KEY */
http_step key_history_start; /* GET /history/KEY */

#endif
