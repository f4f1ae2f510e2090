/* key_value.h - GET, PUT and DELETE of /value: reads and writes a key for an editor.
 *
 * A write names the version that it replaces, and takes its metadata from that version. */
#ifndef GATEWAY_HANDLERS_KEY_VALUE_H
#define GATEWAY_HANDLERS_KEY_VALUE_H

#include "gateway/http/http_request.h"

http_step key_value_read_start;
http_step key_value_write_start;

#endif
