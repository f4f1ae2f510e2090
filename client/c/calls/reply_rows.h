/* reply_rows.h - decodes an array of msgpack maps in a reply into an array of structs. */
#ifndef CLIENT_C_CALLS_REPLY_ROWS_H
#define CLIENT_C_CALLS_REPLY_ROWS_H

#include "common/err.h"
#include "protocol/wire.h"

/* Maps a field of a msgpack row to the struct member that receives its value. A string is truncated
 * to fit, and NUL-terminated. A binary value is copied only if it has exactly the member's size. A
 * value whose type differs from `kind` is ignored. */
struct reply_column {
    const char *name;
    enum wire_kind kind; /* WIRE_TEXT, WIRE_BIN, WIRE_U64 (uint64_t) or WIRE_BOOL */
    size_t offset, size;
};

#define REPLY_COLUMN(name, kind, row, member) \
    {(name), (kind), offsetof(struct row, member), sizeof(((struct row *)0)->member)}

/* The destination of the rows; `at` must point to zeroed memory. Fields that neither `columns` nor
 * `copy` handles are ignored, because newer servers may add fields. */
struct reply_rows {
    void *at;
    size_t size; /* size of one row in bytes */
    uint32_t max;
    const struct reply_column *columns; /* optional; terminated by a column without a name */
    void (*copy)(void *row, struct span key, const struct wire_value *value); /* optional */
};

/* Reads at most `max` rows. Returns ERR_BAD_MESSAGE if `array` is not an array of maps. */
MUST_USE enum err reply_rows_copy(const struct reply_rows *rows, struct span array,
                                  uint32_t *count);

/* Reads one row from `*rest`. Returns false if the next value is not a valid map. */
bool reply_rows_copy_row(const struct reply_rows *rows, struct span *rest, void *row);

#endif
