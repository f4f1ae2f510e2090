/* inheritance.h - PURE: the inheritance mark, a field in a put that records which of its deletions
 * have inherited their tags from the deleted keys.
 *
 * From feature level 3 on, a deletion that a client sends without tags gets the tags of the newest
 * change of its key. The api process writes these tags into the put body and adds the inheritance
 * mark (api/write/deletions.c). The tags are verified when the entry is applied
 * (storage/apply/apply_inheritance.h). The api rejects a body in which a client has set the mark.
 *
 * From feature level 9 on, the header that makes a value private (private_mark.h) is inherited in
 * the same way. This applies to deletions without tags, and to every change in an entry with the
 * flag ENTRY_KEEPS_MARKS. Few keys are private, so the api may optimistically assume that there is
 * nothing to inherit, and first propose such an entry without rewriting the client's body.
 *
 * The inheritance mark is the field `inherit` of the body, a msgpack bin value with little-endian
 * numbers:
 *
 *  at size                                at size
 *   0  8  hash of the client's body       20  1  1 if `after` is set, else 0
 *   8  8  ticket                          21 16  after
 *  16  4  size of the client's body       37     one bit per change, set if it inherits tags */
#ifndef PROTOCOL_LOG_INHERITANCE_H
#define PROTOCOL_LOG_INHERITANCE_H

#include "protocol/log/change.h"
#include "protocol/log/private_mark.h"

struct inheritance {
    uint64_t body_hash; /* change_body_hash() of the body that the client sent */
    uint32_t body_size; /* the size of the body that the client sent */
    uint64_t ticket;    /* lets the api process recognize the entries it proposed for this put */
    bool has_after;
    /* The transaction id of another write, whose outcome must be decided before this put can take
     * effect. */
    uint8_t after[TXID_SIZE];
    uint8_t heirs[CHANGES_MAX / 8];
};

/* Returns true for a deletion without tags. The empty key is excluded: storage does not track its
 * newest change, so there are no tags to inherit. */
static inline bool inheritance_is_needed_by(const struct change *change)
{
    return change->removes && change->tags.count == 0 && change->key.size > 0;
}

/* Returns true if a valid body contains a deletion that must inherit its tags. */
bool inheritance_is_needed(struct span body);

/* Returns true if the change inherits PRIVATE_HEADER whenever the key's previous value is private.
 * Pass true for `is_heir_or_kept` if the change inherits its tags, or if its entry has the flag
 * ENTRY_KEEPS_MARKS. */
static inline bool inheritance_keeps_mark(const struct change *change, bool is_heir_or_kept)
{
    return is_heir_or_kept && change->key.size > 0 && !private_mark_is_stated(change->headers);
}

/* Records that a change inherits its tags. `number` is the change's index in the put, from 0. */
static inline void inheritance_add_heir(struct inheritance *inheritance, uint32_t number)
{
    inheritance->heirs[number / 8] |= (uint8_t)(1u << number % 8);
}

static inline bool inheritance_has_heir(const struct inheritance *inheritance, uint32_t number)
{
    return (inheritance->heirs[number / 8] & 1u << number % 8) != 0;
}

/* Appends the inheritance mark of a body with `count` changes, as a msgpack value. */
void inheritance_encode(const struct inheritance *inheritance, uint32_t count, struct bytes *out);

/* Reads the inheritance mark from a put body. The body need not be valid. Returns false if it has
 * no mark. */
bool inheritance_find(struct span body, struct inheritance *inheritance);

#endif
