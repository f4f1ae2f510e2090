/* terms.h - PURE: what somebody may read or write: tags, PATH/star for all tags below a path, or a
 * star for everything.
 *
 * A key is judged as if it were a tag, else one tenant could replace the keys of another.
 *
 * Permissions by key are separate from terms: they are plain prefixes, and grant the keys that
 * begin with them, whatever their tags. */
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

static inline bool terms_allow_any(const struct terms *terms)
{
    return terms->all || terms->list.count > 0;
}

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

/* ---- permissions by key ---------------------------------------------------------------------- */

enum { KEY_PREFIX_MAX = 256 };

/* The texts are borrowed. Zeroed allows nothing. */
struct key_prefixes {
    struct texts list;
};

/* Returns false if the prefix is empty, ends in a star, is longer than KEY_PREFIX_MAX, or is not
 * UTF-8 without control characters; `*reason` then gets a constant sentence. */
bool key_prefix_check(struct span prefix, const char **reason);

/* Returns true if the prefix does not end in a slash. Tools warn about such a prefix, because
 * "flags" also covers "flagship". */
bool key_prefix_is_open_ended(struct span prefix);

/* Adds one prefix. Returns false if key_prefix_check rejects it or there are more than TERMS_MAX;
 * `*reason` then gets a constant sentence. */
bool key_prefixes_add(struct key_prefixes *prefixes, struct span prefix, const char **reason);

/* Returns true if a key, or the prefix of a request, lies within one of the prefixes. */
bool key_prefixes_cover(const struct key_prefixes *prefixes, struct span key_or_prefix);

/* Returns true if the prefixes allow this change: its key lies within one of them, and `write`
 * covers every tag that it has. A deletion without tags must have no data, as in terms_let_write.
 * A change can be written if this function or terms_let_write allows it. */
bool key_prefixes_let_write(const struct key_prefixes *prefixes, const struct terms *write,
                            const struct change *change);

#endif
