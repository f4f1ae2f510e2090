/* conditions.h - what must hold for a put to take effect: the newest change of a key, tag or
 * prefix.
 *
 * In the body of a put, `expect` is an array of maps {"key" or "tag": text, "id": integer}. The id
 * is that of the newest change; 0, the default, means that there is none. From feature level 4
 * on there is also {"prefix": text, "id": integer}: no key under the prefix has changed after that
 * id. From CONDITIONS_LEVEL_CURSORS on, each can have the "history" in which its id was read, as 16
 * hex digits. Apply decides whether they hold (storage/apply/apply_conditions.h). */
#ifndef PROTOCOL_LOG_CONDITIONS_H
#define PROTOCOL_LOG_CONDITIONS_H

#include "common/bytes.h"
#include "common/err.h"

enum {
    CONDITIONS_LEVEL_CURSORS = 8,
    CONDITIONS_MAX = 1024,
    CONDITIONS_PREFIXES_MAX = 128, /* among them; each costs much more than a key */
    CONDITIONS_ANY_LEVEL_MAX = 64, /* below CONDITIONS_LEVEL_CURSORS */
    /* Below feature level 6: the keys under all prefixes of one put, including deleted ones. */
    CONDITIONS_PREFIX_KEYS_MAX = 20000,
};

struct condition {
    bool is_tag;      /* else a key */
    struct span name; /* lent from the body */
    uint64_t id;
    bool is_prefix;   /* of keys */
    uint64_t history; /* of `id`, as in struct cursor; 0: any */
};

/* Checks the value of `expect`, which is well-formed msgpack, and counts the conditions.
 * ERR_BAD_REQUEST, ERR_LIMIT, ERR_UNSUPPORTED (an unknown field); `detail` lends a sentence. */
MUST_USE enum err conditions_check(struct span expect, uint64_t feature_level, uint32_t *count,
                                   const char **detail);

/* Sets `id`, and also `history` if the text is a cursor. Returns false if it is neither a cursor
 * nor a decimal id. */
bool condition_parse_position(struct span text, struct condition *condition);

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
