/* inherited_body.h - PURE: rewrites the body of a put so that its changes carry the tags and the
 * private header (private_mark.h) that they inherit from the previous change of their key.
 *
 * Two parameters have similar names. `keeps_marks` is true if the put asks for private keys to stay
 * private. `mark` is unrelated to privacy: it is the metadata that is added to a rewritten body
 * (protocol/log/inheritance.h). */
#ifndef API_CORE_INHERITED_BODY_H
#define API_CORE_INHERITED_BODY_H

#include "protocol/log/inheritance.h"
#include "protocol/log/key_tags.h"
#include "protocol/log/private_keys.h"

/* For each change that can inherit tags or the private header, appends its key to `keys` as a
 * msgpack string. Returns the number of keys appended. */
uint32_t inherited_body_list_keys(struct span body, bool keeps_marks, struct bytes *keys);

/* Rewrites a client's valid body into `out`, which must be empty. On entry, `known` holds the tags
 * that the keys have before this put; on return, it holds their tags after the put. The caller sets
 * `ticket` and `after` in `mark`. Returns false if a key is not in `known`, or if the body or the
 * headers of a change become too large; `known` must then not be used for further puts. */
bool inherited_body_encode(struct span body, bool keeps_marks, struct inheritance *mark,
                           struct key_tags *known, struct bytes *out);

/* Encodes a subset of a rewritten body: only the changes that inherited their tags. */
void inherited_body_encode_heirs(struct span body, const struct inheritance *mark,
                                 struct bytes *out);

/* Appends the body to `out` with `mark` added and its changes unmodified. The caller must have set
 * `mark->body_hash`. Returns false if the result is too large for an entry. */
bool inherited_body_add_mark(struct span body, struct inheritance *mark, struct bytes *out);

/* Returns false if no change of a valid body can inherit anything. Also adds the keys that the body
 * makes private to `keys`, the Bloom filter of private keys, so that the checks of later writes
 * find those keys. */
bool inherited_body_may_differ(struct span body, struct private_keys *keys);

#endif
