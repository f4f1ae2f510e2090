/* conditions.h - what must hold for a put to take effect: the newest change of a key, tag or
 * prefix.
 *
 * In the body of a put, `expect` is an array of maps {"key" or "tag": text, "id": integer}. The id
 * is that of the newest change; 0, the default, means that there is none. From feature level 4
 * on there is also {"prefix": text, "id": integer}: no key under the prefix has changed after that
 * id. Apply decides whether they hold (storage/apply/apply_conditions.h). */
#ifndef PROTOCOL_LOG_CONDITIONS_H
#define PROTOCOL_LOG_CONDITIONS_H

#include "common/bytes.h"
#include "common/err.h"

enum {
    CONDITIONS_MAX = 64,
    /* Below feature level 6: the keys under all prefixes of one put, including deleted ones. */
    CONDITIONS_PREFIX_KEYS_MAX = 20000,
};

struct condition {
    bool is_tag;      /* else a key */
    struct span name; /* lent from the body */
    uint64_t id;
    bool is_prefix; /* of keys */
};

/* Checks the value of `expect`, which is well-formed msgpack, and counts the conditions.
 * ERR_BAD_REQUEST, ERR_LIMIT, ERR_UNSUPPORTED (an unknown field); `detail` lends a sentence. */
MUST_USE enum err conditions_check(struct span expect, bool knows_prefixes, uint32_t *count,
                                   const char **detail);

/* Encodes a value: first the count, then each condition. */
void conditions_encode_begin(struct bytes *out, uint32_t count);
void conditions_encode(struct bytes *out, const struct condition *condition);

/* Iterates over a value that conditions_check accepted; begin with the value itself. */
struct conditions_walk {
    struct span rest;
    uint32_t left;
};
void conditions_begin(struct conditions_walk *walk, struct span expect);
bool conditions_next(struct conditions_walk *walk, struct condition *condition);

#endif
