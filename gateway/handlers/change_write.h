/* change_write.h - steps that write: changes as JSON, and the data of a key as it is. */
#ifndef GATEWAY_HANDLERS_CHANGE_WRITE_H
#define GATEWAY_HANDLERS_CHANGE_WRITE_H

#include "gateway/http/http_request.h"

http_step changes_write_start; /* POST /changes */
http_step key_write_start;     /* PUT and DELETE /keys/KEY */

#endif
