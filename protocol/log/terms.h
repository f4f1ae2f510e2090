/* terms.h - PURE: the read and write permissions of a client, as lists of terms. A term is a tag, a
 * path followed by a slash and a star (all tags below that path), or a single star (everything).
 *
 * The key of a write is checked against the terms as if it were a tag. Otherwise one tenant could
 * overwrite the keys of another.
 *
 * Permissions by key are separate from terms. Each is a plain prefix, and grants access to the keys
 * that begin with it, whatever their tags. */
#ifndef PROTOCOL_LOG_TERMS_H
#define PROTOCOL_LOG_TERMS_H

#include "protocol/log/change.h"

enum { TERMS_MAX = 32 };

/* The strings are borrowed. A zeroed struct allows nothing. */
struct terms {
    bool all;
    struct texts list;
};

/* Adds one term. Returns false if the term is invalid or the list is full, and sets `*reason` to a
 * static message. */
bool terms_add(struct terms *terms, struct span term, const char **reason);

static inline bool terms_allow_any(const struct terms *terms)
{
    return terms->all || terms->list.count > 0;
}

/* Returns true if one of the terms covers `tag`, which may also be a key or a term of a query. */
bool terms_cover(const struct terms *terms, struct span tag);

/* Returns true if one of the terms covers every key that begins with `prefix`. */
bool terms_cover_prefix(const struct terms *terms, struct span prefix);

/* Returns true if a change with these tags may be read: the terms allow everything, or cover at
 * least one of the tags. */
bool terms_let_read(const struct terms *terms, const struct texts *tags);

/* Returns true if the change may be written: the terms allow everything, or the change has a tag
 * and the terms cover its key and all of its tags. A deletion needs no tag, because it inherits
 * tags (inheritance.h). A deletion without
 * tags must have no data, because the client could otherwise write data under inherited tags that
 * its terms do not cover. */
bool terms_let_write(const struct terms *terms, const struct change *change);

/* ---- permissions by key ---------------------------------------------------------------------- */

enum { KEY_PREFIX_MAX = 256 };

/* The strings are borrowed. A zeroed struct allows nothing. */
struct key_prefixes {
    struct texts list;
};

/* Returns false if the prefix is empty, ends in a star, is longer than KEY_PREFIX_MAX, is not valid
 * UTF-8, or contains control characters; `*reason` is then set to a static message. */
bool key_prefix_check(struct span prefix, const char **reason);

/* Returns true if the prefix does not end in a slash. Tools warn about such a prefix, because
 * "flags" also covers "flagship". */
bool key_prefix_is_open_ended(struct span prefix);

/* Adds one prefix. Returns false if key_prefix_check rejects it or the list already has TERMS_MAX
 * prefixes; `*reason` is then set to a static message. */
bool key_prefixes_add(struct key_prefixes *prefixes, struct span prefix, const char **reason);

/* Returns true if a key, or the prefix of a request, lies within one of the prefixes. */
bool key_prefixes_cover(const struct key_prefixes *prefixes, struct span key_or_prefix);

/* Returns true if the prefixes allow this change: the change's key begins with one of the prefixes,
 * and the terms in `write` cover all of the change's tags. A deletion without tags must have no
 * data, as in terms_let_write. A change can be written if this function or terms_let_write allows
 * it. */
bool key_prefixes_let_write(const struct key_prefixes *prefixes, const struct terms *write,
                            const struct change *change);

#endif
