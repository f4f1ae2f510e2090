/* private_mark.h - the header that marks a value as private.
 *
 * It tells programs how to store and show the value. It is not a permission. */
#ifndef PROTOCOL_LOG_PRIVATE_MARK_H
#define PROTOCOL_LOG_PRIVATE_MARK_H

#include "common/bytes.h"

#define PRIVATE_HEADER "changeagent-private"
#define PRIVATE_VALUE  "true"
#define PUBLIC_VALUE   "false" /* removes the mark in a put that would keep it */

/* Returns true if the encoded headers, which may be empty, contain the mark. */
bool private_mark_is_in(struct span headers);

/* Returns true if the header has one of its two values. */
bool private_mark_is_stated(struct span headers);

/* Appends the headers with the mark, which replaces any other value. */
void private_mark_set(struct span headers, struct bytes *out);

#endif
