/* key_value.h - GET, PUT and DELETE of /value: reads and writes a key for an editor.
 *
 * A write passes the change id of the version that it replaces in the parameter `base`. The new
 * value inherits the metadata of that version, such as its tags and content type. */
#ifndef GATEWAY_HANDLERS_KEY_VALUE_H
#define GATEWAY_HANDLERS_KEY_VALUE_H

#include "gateway/http/http_request.h"

http_step key_value_read_start;
http_step key_value_write_start;

#endif
