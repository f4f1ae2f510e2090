/* prefix_put.h - builds a put that applies a diff to the keys under a prefix, on the condition that
 * the prefix has not changed since the diff was computed.
 *
 * The put is encoded here, because keys and headers may contain a NUL that struct ca_change cannot
 * carry. */
#ifndef DELIVERY_PUBLISH_PREFIX_PUT_H
#define DELIVERY_PUBLISH_PREFIX_PUT_H

#include "delivery/diff/differences.h"
#include "protocol/log/change.h"

/* Set the first four members, which are borrowed, and zero the rest. */
struct prefix_put {
    const char *prefix;
    bool is_key; /* treat `prefix` as a single key instead of a prefix */
    const struct change_limits *limits;
    struct span deletion_headers; /* encoded headers to attach to each deletion; may be empty */
    struct bytes changes;         /* encoded changes; discarded once the put exceeds `limits` */
    uint64_t count, changes_size; /* totals for all added changes, even if discarded */
};

/* Builds the change that gives a key the state `difference->to`. The change borrows its memory from
 * `difference`. */
void prefix_put_change(const struct prefix_put *put, const struct difference *difference,
                       struct change *change);

/* Adds the change to the put. It is included in `count` and `changes_size` even if the put then
 * exceeds its limits. */
void prefix_put_add_change(struct prefix_put *put, const struct change *change);

/* prefix_put_fits returns true if the put is within its limits, and prefix_put_has_room if it still
 * would be after adding `change`. */
bool prefix_put_fits(const struct prefix_put *put);
bool prefix_put_has_room(const struct prefix_put *put, const struct change *change);

/* Returns the size of the encoded put, assuming the longest possible encoding of its condition. */
uint64_t prefix_put_size(const struct prefix_put *put);

/* Appends the encoded put, which must be within its limits, to `body`. The put takes effect unless
 * a key under the prefix has changed after `base`. With `is_key`, `base` must be the newest change
 * of the key, or 0 if the key is absent. `history` is the log's history id at the time `base` was
 * read, and is used to detect a restore; 0 skips that check. */
void prefix_put_encode(const struct prefix_put *put, uint64_t base, uint64_t history,
                       struct bytes *body);

/* Appends the body with a condition that cannot hold, for a dry run. */
void prefix_put_encode_rehearsal(const struct prefix_put *put, struct bytes *body);
void prefix_put_close(struct prefix_put *put);

#endif
