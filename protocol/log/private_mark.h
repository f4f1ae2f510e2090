/* private_mark.h - the header that marks a value as private.
 *
 * It tells programs how to store and show the value. It is not a permission. */
#ifndef PROTOCOL_LOG_PRIVATE_MARK_H
#define PROTOCOL_LOG_PRIVATE_MARK_H

#include "common/bytes.h"

#define PRIVATE_HEADER "changeagent-private"
#define PRIVATE_VALUE  "true"
#define PUBLIC_VALUE   "false" /* asks the programs that would keep the mark to remove it */

/* Returns true if the encoded headers, which may be empty, contain the mark. */
bool private_mark_is_in(struct span headers);

/* Returns the value of the header, which is empty if there is none. */
struct span private_mark_value(struct span headers);

/* Appends the headers, with that of the mark replaced or added. */
void private_mark_set(struct span headers, const char *value, struct bytes *out);

#endif
