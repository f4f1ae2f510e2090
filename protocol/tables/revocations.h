/* revocations.h - PURE: the replicated table of keys that lost all rights before the certificate
 * for them ended.
 *
 * The body of an entry that changes it, and of the request for it, is a msgpack map {writer,
 * until}: the first 16 bytes of the public key, and the end of its last certificate in seconds
 * since 1970. After that the row goes by itself, with the next entry. */
#ifndef PROTOCOL_TABLES_REVOCATIONS_H
#define PROTOCOL_TABLES_REVOCATIONS_H

#include "common/bytes.h"
#include "common/err.h"

enum { REVOCATIONS_MAX = 4096, REVOCATION_WRITER_SIZE = 16 };

struct revocation {
    uint8_t writer[REVOCATION_WRITER_SIZE];
    uint64_t until; /* seconds since 1970 */
};

/* Sorted by writer; unused rows are zero. */
struct revocations {
    struct revocation at[REVOCATIONS_MAX];
    uint64_t count;
};

/* True for a key that is revoked, or its first 16 bytes. */
bool revocations_has(const struct revocations *table, const uint8_t *key);

/* Applies the body of an entry of log time `ts`. On an error nothing changes.
 * ERR_BAD_REQUEST: not a valid body.  ERR_LIMIT: the table is full. */
MUST_USE enum err revocations_change(struct revocations *table, struct span body, uint64_t ts);

/* Checks a body without a table. On an error `detail` gets a constant sentence. */
MUST_USE enum err revocations_check(struct span body, const char **detail);

/* A constant sentence about an error that revocations_change reports but revocations_check does
 * not; NULL: there is none. */
const char *revocations_explain(enum err err);

/* Encodes the table, for other processes and for disk, and back. ERR_BAD_MESSAGE: not such bytes.
 */
struct span revocations_save(const struct revocations *table); /* lends the rows */
MUST_USE enum err revocations_load(struct span saved, struct revocations *table);

/* Appends the table for clients: a msgpack array of maps as above. */
void revocations_encode(const struct revocations *table, struct bytes *out);

/* Appends a body. */
void revocations_encode_body(const struct revocation *revocation, struct bytes *out);

#endif
