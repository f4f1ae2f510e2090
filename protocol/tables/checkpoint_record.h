/* checkpoint_record.h - PURE: the body of an entry that changes the table of checkpoints, and of
 * the put that requests it.
 *
 * A msgpack map with `scope` and at most one of:
 *   start  {after, by, takeover_s, hold_s}: somebody begins a checkpoint as of change `start`
 *   end    {by, history, newest, url, bytes, rows, sha256, hash, hold_s}: it is stored as a file
 *   drop   removes the checkpoint as of change `drop`
 * A scope alone removes all of it. What a record does is decided in checkpoints.h. All servers must
 * judge a body alike: the rules stay as they are within a feature level. */
#ifndef PROTOCOL_TABLES_CHECKPOINT_RECORD_H
#define PROTOCOL_TABLES_CHECKPOINT_RECORD_H

#include "common/bytes.h"
#include "common/err.h"

enum {
    CHECKPOINT_SCOPE_MAX = 64,
    CHECKPOINT_NAME_MAX = 32,
    CHECKPOINT_URL_MAX = 304,
    CHECKPOINT_SHORT_URL_MAX = 96, /* below feature level 9 */
    CHECKPOINT_FILE_URL_MAX = 383, /* with the path of a file, as struct ca_checkpoint has it */
    CHECKPOINT_BODY_MAX = 720,
    CHECKPOINT_TAKEOVER_S_MAX = 86400,
    CHECKPOINT_HOLD_S_MAX =
        60 * 86400, /* `every_s` and `hold_s` of the checkpointer, each 30 days */
};

/* Spans are lent. What a record does not have is 0 or empty. */
struct checkpoint_record {
    struct span scope;         /* `*`, a tag, or PATH/ and a star */
    uint64_t start, end, drop; /* change ids; one of them, or none */
    uint64_t after;            /* start: id of the newest checkpoint listed so far; 0: none */
    struct span by;            /* name of the builder: a-z A-Z 0-9 . _ - */
    uint64_t takeover_s;       /* start: so long others wait for the end */
    uint64_t hold_s;           /* so long the log behind the checkpoints is kept */
    struct span history;       /* end: of the log, as 16 hex digits */
    uint64_t newest;           /* end: newest change of the scope up to `end`; 0: there is none */
    struct span url;           /* end: where all files of this store begin: file, http or https */
    uint64_t bytes, rows;      /* end: size of the file, number of keys in it */
    struct span sha256;        /* end: of the file, 32 bytes */
    struct span hash;          /* end: change hash at `end`, 32 bytes */
};

/* Reads a body, and lends its texts. On an error `detail` gets a constant sentence that begins with
 * the name of the field.
 * ERR_BAD_REQUEST: a field is missing, wrong, or not one of this kind of record.
 * ERR_LIMIT: a text is too long, or a number too large. */
MUST_USE enum err checkpoint_record_decode(struct span body, struct checkpoint_record *record,
                                           const char **detail);

/* Appends a body with the fields of its kind. */
void checkpoint_record_encode(const struct checkpoint_record *record, struct bytes *out);

#endif
