/* revocations.h - PURE: the replicated table of public keys that were revoked before their
 * certificates expired.
 *
 * A request to change the table and the resulting log entry have the same body, a msgpack map
 * {writer, until}. `writer` is the first 16 bytes of the public key, and `until` is the expiry time
 * of the key's last certificate, in seconds since 1970. Below feature level 4, applying a
 * revocation also removes the rows whose `until` has passed. For later levels see
 * revocation_floor.h. */
#ifndef PROTOCOL_TABLES_REVOCATIONS_H
#define PROTOCOL_TABLES_REVOCATIONS_H

#include "protocol/tables/table.h"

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

extern const struct table_def revocations_table;

/* Returns true if the key is revoked. Only the first 16 bytes of `key` are read. */
bool revocations_has(const struct revocations *table, const uint8_t *key);

/* Encodes the revocation as the body of an entry, and appends it to `out`. */
void revocations_encode_body(const struct revocation *revocation, struct bytes *out);

#endif
