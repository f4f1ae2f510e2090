/* key_parts.h - PURE: finds the sub-prefixes of a key prefix that an access token may read. */
#ifndef GATEWAY_CONSUL_KEY_PARTS_H
#define GATEWAY_CONSUL_KEY_PARTS_H

#include "gateway/http/tokens.h"

/* Intersects `prefix` with the key prefixes that the token may read, and stores the resulting
 * prefixes in `parts`. They are sorted, do not overlap, and are borrowed from `prefix` or
 * `rights`. */
void key_parts_find(const struct rights *rights, struct span prefix, struct texts *parts);

#endif
