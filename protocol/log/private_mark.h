/* private_mark.h - the header that marks a value as private.
 *
 * This header of a change tells programs how to store and show the value. It does not restrict who
 * may read the value. */
#ifndef PROTOCOL_LOG_PRIVATE_MARK_H
#define PROTOCOL_LOG_PRIVATE_MARK_H

#include "common/bytes.h"

#define PRIVATE_HEADER "changeagent-private"
#define PRIVATE_VALUE  "true"
/* Makes a value public even if it would otherwise inherit the private mark from the key's previous
 * value. */
#define PUBLIC_VALUE "false"

/* Returns true if the encoded headers, which may be empty, set PRIVATE_HEADER to PRIVATE_VALUE. */
bool private_mark_is_in(struct span headers);

/* Returns true if PRIVATE_HEADER is set to PRIVATE_VALUE or PUBLIC_VALUE. */
bool private_mark_is_stated(struct span headers);

/* Appends a copy of `headers` to `out` in which PRIVATE_HEADER is set to PRIVATE_VALUE. */
void private_mark_set(struct span headers, struct bytes *out);

#endif
