/* key_rollback.h - GET /rollback previews a rollback, and POST /rollback performs it.
 *
 * The gateway keeps no state between the two requests. Each request compares the keys at two change
 * ids, `base` and `to`. `base` is the end of the log at the time of the preview, and `to` is the
 * point to restore. POST writes the differences in one put, which fails if the keys have changed
 * after `base`. */
#ifndef GATEWAY_HANDLERS_KEY_ROLLBACK_H
#define GATEWAY_HANDLERS_KEY_ROLLBACK_H

#include "gateway/http/http_request.h"

http_step key_rollback_start;

#endif
