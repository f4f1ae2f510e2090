/* canonical_body.h - PURE: encodes the body of a put that a client has sent as a map.
 *
 * The server recognizes a retried put by the bytes of its body, but clients in languages such as
 * Perl and Go may order the keys of a map differently on each attempt. The body is therefore
 * re-encoded in a canonical form. Every server version must produce the same bytes, because a retry
 * may reach another node. */
#ifndef PROTOCOL_NET_CANONICAL_BODY_H
#define PROTOCOL_NET_CANONICAL_BODY_H

#include "common/bytes.h"

/* Appends a value that wire_check_request has accepted, using the shortest msgpack headers. The
 * keys of every map are sorted by their bytes, except that `deadline` is the first key of the
 * outermost map. */
void canonical_body_encode(struct span body, struct bytes *out);

#endif
