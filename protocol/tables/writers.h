/* writers.h - PURE: the replicated table that maps the public key of each writing client to the
 * client's name.
 *
 * No client can write this table. The node that accepts a put proposes a row ahead of the put, with
 * the name from the writer's certificate or from the list of clients. The body of such an entry is
 * a msgpack map {writer, name, operator}.
 *
 * A row is renewed at most once a day. In a full table, a new row replaces the one that was renewed
 * longest ago, unless even that row is less than a day old. Each row therefore causes at most one
 * log entry per day. */
#ifndef PROTOCOL_TABLES_WRITERS_H
#define PROTOCOL_TABLES_WRITERS_H

#include "protocol/tables/clients.h"

enum { WRITERS_MAX = 4096, WRITERS_FRESH_S = 86400, WRITER_NAME_MAX = 104 };

struct writer {
    uint8_t writer[CLIENT_WRITER_SIZE]; /* the first bytes of the public key */
    char name[WRITER_NAME_MAX];         /* padded with zeros; 32 bytes below feature level 9 */
    uint64_t is_operator;
    uint64_t renewed; /* log time */
};

/* Sorted by writer; unused rows are zero. */
struct writers {
    struct writer at[WRITERS_MAX];
    uint64_t count;
    uint8_t short_rows[WRITERS_MAX * 64]; /* a buffer for table_save() */
};

extern const struct table_def writers_table;

/* Returns the row of a public key, or NULL. Only the first 16 bytes of `key` are read. */
const struct writer *writers_find(const struct writers *table, const uint8_t *key);

/* Returns the name without its padding, borrowed from the row. */
struct span writers_name(const struct writer *row);

/* Returns true if an entry for this key would add or renew its row at log time `ts`. */
bool writers_is_due(const struct writers *table, const uint8_t *key, uint64_t ts);

/* Appends the body of an entry that adds or renews the row of `key`. */
void writers_encode_body(const uint8_t *key, struct span name, bool is_operator, struct bytes *out);

#endif
