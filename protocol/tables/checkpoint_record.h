/* checkpoint_record.h - PURE: the record that changes the table of checkpoints. It is both the body
 * of the client's put and the body of the resulting log entry.
 *
 * A msgpack map with `scope` and at most one of:
 *   start  {after, by, takeover_s, hold_s, [exact]}: a builder begins a checkpoint as of change
 * `start` end    {by, history, newest, url, bytes, rows, sha256, hash, hold_s}: the file was stored
 *   drop   removes the checkpoint as of change `drop`
 * A body with only `scope` removes the whole scope. Records are applied in checkpoints.h. All
 * servers must accept the same bodies, so the rules never change within a feature level. */
#ifndef PROTOCOL_TABLES_CHECKPOINT_RECORD_H
#define PROTOCOL_TABLES_CHECKPOINT_RECORD_H

#include "common/bytes.h"
#include "common/err.h"

enum {
    CHECKPOINT_SCOPE_MAX = 64,
    CHECKPOINT_NAME_MAX = 32,
    CHECKPOINT_URL_MAX = 304,
    CHECKPOINT_SHORT_URL_MAX = 96, /* the URL limit below feature level 9 */
    /* The limit for the full URL of a file, including its path, as in struct ca_checkpoint. */
    CHECKPOINT_FILE_URL_MAX = 383,
    CHECKPOINT_BODY_MAX = 720,
    CHECKPOINT_TAKEOVER_S_MAX = 86400,
    /* The sum of the checkpointer's `every_s` and `hold_s`, which are at most 30 days each. */
    CHECKPOINT_HOLD_S_MAX = 60 * 86400,
};

/* The spans are borrowed. Absent fields are 0 or empty. "start:" and "end:" mark the fields that
 * only that kind of record has. */
struct checkpoint_record {
    /* The changes that the checkpoint covers: `*` for all changes, a tag, or PATH/ followed by a
     * star for all tags below a path. */
    struct span scope;
    uint64_t start, end, drop; /* change ids; at most one is set */
    uint64_t after;            /* start: the id of the scope's newest existing checkpoint, or 0 */
    struct span by;            /* name of the builder: a-z A-Z 0-9 . _ - */
    uint64_t takeover_s;       /* start: how long other builders wait for the end record */
    uint64_t exact;  /* start: 1 if the builder reads with `copy` (lost_tags.h); omitted if 0 */
    uint64_t hold_s; /* how long the log after the checkpoints is retained */
    /* end: the log's history id, which changes with each restore, as 16 hex digits. */
    struct span history;
    uint64_t newest;      /* end: the id of the scope's newest change up to `end`, or 0 */
    struct span url;      /* end: the base URL of the store (file, http or https) */
    uint64_t bytes, rows; /* end: size of the file, number of keys in it */
    struct span sha256;   /* end: the digest of the file, 32 bytes */
    struct span hash;     /* end: change hash at `end`, 32 bytes */
};

/* Decodes a body. The record borrows its strings from the body. On an error, `detail` is set to a
 * static message that begins with the name of the field. Returns ERR_BAD_REQUEST if a field is
 * missing, invalid, or not allowed in this kind of record, and ERR_LIMIT if a string is too long or
 * a number too large. */
MUST_USE enum err checkpoint_record_decode(struct span body, struct checkpoint_record *record,
                                           const char **detail);

/* Appends the encoded record, with only the fields that belong to its kind. */
void checkpoint_record_encode(const struct checkpoint_record *record, struct bytes *out);

#endif
