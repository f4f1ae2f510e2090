/* inherited_body.h - PURE: rewrites the body of a put so that its changes carry the tags and
 * private marks that they inherit (protocol/log/inheritance.h). */
#ifndef API_CORE_INHERITED_BODY_H
#define API_CORE_INHERITED_BODY_H

#include "protocol/log/inheritance.h"
#include "protocol/log/key_tags.h"
#include "protocol/log/private_keys.h"

/* Appends the keys of the changes that can inherit as msgpack strings, and returns their number. */
uint32_t inherited_body_list_keys(struct span body, bool keeps_marks, struct bytes *keys);

/* Rewrites a valid body of a client into `out`, which is empty. `known` has the tags of the keys
 * before this put, and afterwards those after it. Of `mark`, the caller sets the ticket and
 * `after`. Returns false if a key is not known or the body becomes too large for an entry; `known`
 * must not be used for further puts then. */
bool inherited_body_encode(struct span body, bool keeps_marks, struct inheritance *mark,
                           struct key_tags *known, struct bytes *out);

/* Encodes a body that has only the changes of a rewritten body that have inherited their tags. */
void inherited_body_encode_heirs(struct span body, const struct inheritance *mark,
                                 struct bytes *out);

/* Appends the body with its changes as they are, and with the mark, in which the caller has set
 * `body_hash`. Returns false if the result is too large for an entry. */
bool inherited_body_add_mark(struct span body, struct inheritance *mark, struct bytes *out);

/* Returns false if no change of a valid body can inherit anything. Also adds the keys that it makes
 * private to the filter, for the writes that follow it. */
bool inherited_body_may_differ(struct span body, struct private_keys *keys);

#endif
