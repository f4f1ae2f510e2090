/* dump_binary.h - the binary form of a dump: a series of blocks with checksums.
 *
 *  at size
 *   0  4  mark: 8e 'C' 'A', then the kind: 'B' begin, 'C' change, 'E' end
 *   4  4  size of the body
 *   8  4  crc32c of the body
 *  12  4  crc32c of the 12 bytes before
 *  16     body
 *
 * Numbers are little-endian. The first block is a begin (body: version, 4 bytes), then come the
 * changes (body: a change of an import, see change.h), and last an end (body: how many changes, 8
 * bytes). The head has a checksum of its own, so that a truncated file can be told from a damaged
 * one. As in dump_json.h, nothing names the cluster: the change hashes identify the log. */
#ifndef PROTOCOL_EXPORT_DUMP_BINARY_H
#define PROTOCOL_EXPORT_DUMP_BINARY_H

#include "protocol/export/dump_json.h"

enum {
    DUMP_BINARY_HEAD = 16,
    DUMP_BINARY_MARK = 3,
    DUMP_BINARY_VERSION = 1,
    DUMP_BINARY_BODY_MAX = 2 << 20
};

/* The first bytes of every block. No UTF-8 text begins with them. */
extern const uint8_t dump_binary_mark[DUMP_BINARY_MARK];

enum dump_block_kind { DUMP_BINARY_BEGIN = 'B', DUMP_BINARY_CHANGE = 'C', DUMP_BINARY_END = 'E' };

struct dump_block {
    enum dump_block_kind kind;
    uint32_t size, crc; /* of the body */
};

/* Append one block each. */
void dump_binary_begin(struct bytes *out);
void dump_binary_append(const struct dump_position *position, const struct change *change,
                        struct bytes *out);
void dump_binary_end(uint64_t count, struct bytes *out);

/* Reads and checks the head of a block.
 * ERR_CORRUPT, ERR_VERSION, ERR_LIMIT: `*reason` gets a constant sentence. */
MUST_USE enum err dump_binary_head(const uint8_t head[DUMP_BINARY_HEAD], struct dump_block *block,
                                   const char **reason);

/* Checks the body of a block.
 * ERR_CORRUPT, ERR_VERSION (of a begin): `*reason` gets a constant sentence. */
MUST_USE enum err dump_binary_body(const struct dump_block *block, struct span body,
                                   const char **reason);

#endif
