/* limit_text.h - says for people which limit the changes of a put exceed.
 *
 * Whether they exceed one is decided in change.h. */
#ifndef PROTOCOL_LOG_LIMIT_TEXT_H
#define PROTOCOL_LOG_LIMIT_TEXT_H

#include "protocol/log/change.h"

/* Writes the first limit that the body exceeds, with the size and the limit. False: it exceeds none
 * of them. */
enum { LIMIT_TEXT_MAX = 160 };
bool limit_text(struct span body, const struct change_limits *limits, char text[LIMIT_TEXT_MAX]);

#endif
