/* token_edit.h - replaces one line of a token file, while gateways may be reading it. */
#ifndef GATEWAY_TOKEN_EDIT_H
#define GATEWAY_TOKEN_EDIT_H

#include "common/bytes.h"

/* Puts the valid `line` in place of the line with its name, or at the end. The file keeps its
 * owner and mode, and is created if it is missing. On failure, prints the cause, and changes
 * nothing. */
bool token_edit_replace(const char *path, struct span line, bool has_secret);

#endif
