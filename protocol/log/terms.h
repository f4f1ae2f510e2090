/* terms.h - PURE: what somebody may read or write: tags, PATH/star for all tags below a path, or a
 * star for everything.
 *
 * A key is judged as if it were a tag, else one tenant could replace the keys of another. */
#ifndef PROTOCOL_LOG_TERMS_H
#define PROTOCOL_LOG_TERMS_H

#include "protocol/log/change.h"

enum { TERMS_MAX = 32 };

/* The texts are lent. Zeroed allows nothing. */
struct terms {
    bool all;
    struct texts list;
};

/* Adds one term. False: it is not one, or they are too many; `*reason` gets a constant sentence. */
bool terms_add(struct terms *terms, struct span term, const char **reason);

/* True if this tag, key, or term of a query lies within a term. */
bool terms_cover(const struct terms *terms, struct span tag);

/* True if all keys that begin with this prefix lie within a term. */
bool terms_cover_prefix(const struct terms *terms, struct span prefix);

/* True if a change with these tags can be read: one of them fits. */
bool terms_let_read(const struct terms *terms, const struct texts *tags);

/* True if this change can be written: its key and all of its tags fit, and it has a tag. A deletion
 * needs no tag, because it inherits some (inheritance.h); the caller checks the feature level for
 * that. Such a deletion must have no data, since those tags may lie outside the terms. */
bool terms_let_write(const struct terms *terms, const struct change *change);

#endif
