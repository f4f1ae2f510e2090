/* key_parts.h - PURE: the parts of a prefix that a token may read. */
#ifndef GATEWAY_CONSUL_KEY_PARTS_H
#define GATEWAY_CONSUL_KEY_PARTS_H

#include "gateway/http/tokens.h"

/* Finds the prefixes that together cover the keys under `prefix` that the token may read by key.
 * They are sorted and do not overlap, and are borrowed from `prefix` or from the token. */
void key_parts_find(const struct rights *rights, struct span prefix, struct texts *parts);

#endif
