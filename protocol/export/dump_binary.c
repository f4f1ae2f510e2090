#include "protocol/export/dump_binary.h"

const uint8_t dump_binary_mark[DUMP_BINARY_MARK] = {0x8e, 'C', 'A'};

enum { SIZE_AT = 4, CRC_AT = 8, HEAD_CRC_AT = 12 };

/* ---- writing ------------------------------------------------------------------------------- */

/* Appends an empty head and returns its position. The caller appends the body. */
static size_t begin_block(struct bytes *out)
{
    static const uint8_t zeros[DUMP_BINARY_HEAD] = {0};
    size_t at = out->size;
    bytes_append(out, zeros, sizeof zeros);
    return at;
}

static void end_block(struct bytes *out, size_t at, enum dump_block_kind kind)
{
    uint8_t *head = out->data + at;
    struct span body = SPAN(head + DUMP_BINARY_HEAD, out->size - at - DUMP_BINARY_HEAD);
    memcpy(head, dump_binary_mark, DUMP_BINARY_MARK);
    head[DUMP_BINARY_MARK] = (uint8_t)kind;
    save_u32(head + SIZE_AT, (uint32_t)body.size);
    save_u32(head + CRC_AT, hash_crc32c(0, body));
    save_u32(head + HEAD_CRC_AT, hash_crc32c(0, SPAN(head, HEAD_CRC_AT)));
}

void dump_binary_begin(struct bytes *out)
{
    uint8_t version[4];
    size_t at = begin_block(out);
    save_u32(version, DUMP_BINARY_VERSION);
    bytes_append(out, version, sizeof version);
    end_block(out, at, DUMP_BINARY_BEGIN);
}

void dump_binary_append(const struct dump_position *position, const struct change *change,
                        struct bytes *out)
{
    struct change positioned = *change;
    size_t at = begin_block(out);
    positioned.id = position->id;
    positioned.ts = position->ts;
    positioned.hash = position->hash;
    change_body_add(out, &positioned);
    end_block(out, at, DUMP_BINARY_CHANGE);
}

void dump_binary_end(uint64_t count, struct bytes *out)
{
    uint8_t number[8];
    size_t at = begin_block(out);
    save_u64(number, count);
    bytes_append(out, number, sizeof number);
    end_block(out, at, DUMP_BINARY_END);
}

/* ---- reading ------------------------------------------------------------------------------- */

static enum err refuse(enum err err, const char *sentence, const char **reason)
{
    *reason = sentence;
    return err;
}

enum err dump_binary_head(const uint8_t head[DUMP_BINARY_HEAD], struct dump_block *block,
                          const char **reason)
{
    uint8_t kind = head[DUMP_BINARY_MARK];
    uint32_t size = load_u32(head + SIZE_AT);
    if (memcmp(head, dump_binary_mark, DUMP_BINARY_MARK) != 0)
        return refuse(ERR_CORRUPT, "no block begins here", reason);
    if (load_u32(head + HEAD_CRC_AT) != hash_crc32c(0, SPAN(head, HEAD_CRC_AT)))
        return refuse(ERR_CORRUPT, "the checksum of its header is wrong", reason);
    if (kind != DUMP_BINARY_BEGIN && kind != DUMP_BINARY_CHANGE && kind != DUMP_BINARY_END)
        return refuse(ERR_VERSION, "this version does not know this kind of block", reason);
    if (kind == DUMP_BINARY_BEGIN ? size < 4 || size > 64 : kind == DUMP_BINARY_END && size != 8)
        return refuse(ERR_CORRUPT, "a begin or end block has a wrong size", reason);
    if (size > DUMP_BINARY_BODY_MAX)
        return refuse(ERR_LIMIT, "a change is larger than 2 MiB", reason);
    *block = (struct dump_block){(enum dump_block_kind)kind, size, load_u32(head + CRC_AT)};
    return ERR_NONE;
}

enum err dump_binary_body(const struct dump_block *block, struct span body, const char **reason)
{
    if (body.size != block->size || hash_crc32c(0, body) != block->crc)
        return refuse(ERR_CORRUPT, "the checksum of its body is wrong", reason);
    if (block->kind == DUMP_BINARY_BEGIN && load_u32(body.data) != DUMP_BINARY_VERSION)
        return refuse(ERR_VERSION, "the dump was written by a newer version", reason);
    return ERR_NONE;
}
