/* cursor.h - a position in the log as text:
 *
 *   ca1.<cluster, 32 hex>.<history, 16 hex>.<change id, decimal>.<change hash, 64 hex>
 *
 * The position is behind the change with this id. The start of the log has id 0 and a hash of
 * zeros. */
#ifndef PROTOCOL_LOG_CURSOR_H
#define PROTOCOL_LOG_CURSOR_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/hash.h"

enum { CURSOR_TEXT_MAX = 160 };

struct cursor {
    uint8_t cluster[16];
    uint64_t history, id;
    uint8_t hash[HASH_SIZE];
};

/* Writes the text and a NUL, and returns its length. */
size_t cursor_print(const struct cursor *cursor, char text[CURSOR_TEXT_MAX]);

/* ERR_BAD_REQUEST: not a cursor. */
MUST_USE enum err cursor_parse(struct span text, struct cursor *cursor);

/* Reads a history from the 16 hex digits of a reply. False: it is none. */
bool cursor_parse_history(struct span text, uint64_t *history);

#endif
