/* request_advice.h - tells a client why its request could not be decoded, and what to send. */
#ifndef PROTOCOL_NET_REQUEST_ADVICE_H
#define PROTOCOL_NET_REQUEST_ADVICE_H

#include "protocol/message.h"

enum { REQUEST_ADVICE_MAX = 512 };

/* `err` and `notes` are the results of message_decode_request. Returns the advice, either as a
 * static string or in `text`. */
const char *request_advice(enum err err, const struct message_notes *notes,
                           char text[REQUEST_ADVICE_MAX]);

#endif
