/* key_rollback.h - GET /rollback shows a rollback, and POST /rollback performs it.
 *
 * The gateway keeps no state between the two requests. Both compute the changes that lead from the
 * state at `base` to the state at `to`, and the put requires that its keys have not changed after
 * `base`. */
#ifndef GATEWAY_HANDLERS_KEY_ROLLBACK_H
#define GATEWAY_HANDLERS_KEY_ROLLBACK_H

#include "gateway/http/http_request.h"

http_step key_rollback_start;

#endif
