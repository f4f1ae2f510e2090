/* conditions.h - the preconditions of a put, each of which refers to the newest change of a key,
 * tag or prefix.
 *
 * In the body of a put, `expect` is an array of maps {"key" or "tag": text, "id": integer}. Such a
 * condition holds if the newest change with that key or tag has this id; an id of 0, the default,
 * requires that there is no such change. From feature level 4 on there is also {"prefix": text,
 * "id": integer}, which holds if no key under the prefix has changed after that id.
 *
 * From feature level CONDITIONS_LEVEL_CURSORS on, each condition can also have a field "history"
 * with 16 hex digits. The log has a history id, which changes with every restore. The field holds
 * the history id at the time when the client read the change id.
 *
 * The conditions are evaluated when the entry is applied (storage/apply/apply_conditions.h). */
#ifndef PROTOCOL_LOG_CONDITIONS_H
#define PROTOCOL_LOG_CONDITIONS_H

#include "common/bytes.h"
#include "common/err.h"

enum {
    CONDITIONS_LEVEL_CURSORS = 8,
    CONDITIONS_MAX = 1024,
    /* The maximum number of prefix conditions in a put. It is lower than CONDITIONS_MAX, because a
     * prefix costs much more to check than a key. */
    CONDITIONS_PREFIXES_MAX = 128,
    /* The maximum number of conditions while the cluster's feature level is lower than
     * CONDITIONS_LEVEL_CURSORS. */
    CONDITIONS_ANY_LEVEL_MAX = 64,
    /* Below feature level 6, the prefixes in the conditions of one put may cover at most this many
     * keys, including deleted keys. */
    CONDITIONS_PREFIX_KEYS_MAX = 20000,
};

struct condition {
    bool is_tag;      /* `name` is a tag, not a key or a prefix */
    struct span name; /* borrowed from the body of the put */
    uint64_t id;
    bool is_prefix; /* `name` is a key prefix */
    /* The log's history id (cursor.h) at the time when `id` was read. If 0, the history id is not
     * checked. */
    uint64_t history;
};

/* Validates `expect`, which must be well-formed msgpack, and counts its conditions. Returns
 * ERR_BAD_REQUEST, ERR_LIMIT, or ERR_UNSUPPORTED for a field that is unknown at this feature level.
 * On error, `*detail` points to a static message. */
MUST_USE enum err conditions_check(struct span expect, uint64_t feature_level, uint32_t *count,
                                   const char **detail);

/* Parses a decimal change id or a cursor into `condition->id`. A cursor also sets
 * `condition->history`. Returns false if the text is neither. */
bool condition_parse_position(struct span text, struct condition *condition);

/* To encode `expect`, call conditions_encode_begin, and then conditions_encode for each
 * condition. */
void conditions_encode_begin(struct bytes *out, uint32_t count);
void conditions_encode(struct bytes *out, const struct condition *condition);

/* An iterator over an `expect` value that conditions_check accepted. Initialize it with
 * conditions_begin. */
struct conditions_walk {
    struct span rest;
    uint32_t left;
};
void conditions_begin(struct conditions_walk *walk, struct span expect);
bool conditions_next(struct conditions_walk *walk, struct condition *condition);

#endif
