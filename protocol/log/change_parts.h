/* change_parts.h - the body of a put as a map: its changes, and the terms on which they take
 * effect.
 *
 * What a change is made of is decided in change.h. */
#ifndef PROTOCOL_LOG_CHANGE_PARTS_H
#define PROTOCOL_LOG_CHANGE_PARTS_H

#include "common/bytes.h"
#include "common/err.h"

/* What a body says beside its changes. */
struct change_terms {
    uint64_t deadline;   /* log time after which it must not take effect; 0: none */
    struct span expect;  /* lent: its conditions (conditions.h); empty: none */
    struct span inherit; /* borrowed: the mark that the api adds (inheritance.h); empty: none */
};

struct change_parts {
    struct span changes; /* lent: the items of the array */
    uint64_t count;      /* of these items, as the array claims */
    struct change_terms terms;
};

/* Finds the parts of a body that is well-formed msgpack. Without `conditional`, terms are fields
 * that nobody knows, as they are to servers of feature level 1. ERR_BAD_REQUEST, ERR_UNSUPPORTED;
 * `detail` lends a sentence. */
MUST_USE enum err change_parts_find(struct span body, bool conditional, struct change_parts *parts,
                                    const char **detail);

/* False for nearly every put: a map with a single key has no room for terms. */
static inline bool change_may_have_terms(struct span body)
{
    enum { MAP_OF_ONE = 0x81 };
    return body.size > 0 && body.data[0] != MAP_OF_ONE;
}

/* Tells the bodies of one txid apart. `conditional` as above: then the value of a deadline does not
 * count, so that the same write may be sent again with a later one. The body need not be valid. */
uint64_t change_body_hash(struct span body, bool conditional);

/* Checks the terms. `is_put`: the changes are new ones. ERR_BAD_REQUEST, ERR_LIMIT,
 * ERR_UNSUPPORTED. */
MUST_USE enum err change_parts_check(const struct change_parts *parts, bool is_put,
                                     const char **detail);

#endif
