/* limit_text.h - describes, for an error message, which limit a put exceeds.
 *
 * The limits are enforced in change.h. */
#ifndef PROTOCOL_LOG_LIMIT_TEXT_H
#define PROTOCOL_LOG_LIMIT_TEXT_H

#include "protocol/log/change.h"

/* Writes a message about the first limit that the body exceeds, with the actual size and the limit.
 * Returns false if it finds no exceeded limit. */
enum { LIMIT_TEXT_MAX = 160 };
bool limit_text(struct span body, const struct change_limits *limits, char text[LIMIT_TEXT_MAX]);

#endif
