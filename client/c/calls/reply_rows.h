/* reply_rows.h - reads a list of a reply, an array of msgpack maps, into an array of structs. */
#ifndef CLIENT_C_CALLS_REPLY_ROWS_H
#define CLIENT_C_CALLS_REPLY_ROWS_H

#include "common/err.h"
#include "protocol/wire.h"

/* A field of a row, and the member that receives it. A string is cut to fit and ends with a NUL; a
 * binary must fill the member exactly. A field of another kind is ignored. */
struct reply_column {
    const char *name;
    enum wire_kind kind; /* WIRE_TEXT, WIRE_BIN, WIRE_U64 (uint64_t) or WIRE_BOOL */
    size_t offset, size;
};

#define REPLY_COLUMN(name, kind, row, member) \
    {(name), (kind), offsetof(struct row, member), sizeof(((struct row *)0)->member)}

/* Zeroed memory for the rows. Fields that neither `columns` nor `copy` knows are of later versions.
 */
struct reply_rows {
    void *at;
    size_t size; /* of a row */
    uint32_t max;
    const struct reply_column *columns; /* optional; one without a name ends the array */
    void (*copy)(void *row, struct span key, const struct wire_value *value); /* optional */
};

/* Reads at most `max` rows. ERR_BAD_MESSAGE: not such an array. */
MUST_USE enum err reply_rows_copy(const struct reply_rows *rows, struct span array,
                                  uint32_t *count);

/* Reads one row, a map, from `*rest`. False: it is none. */
bool reply_rows_copy_row(const struct reply_rows *rows, struct span *rest, void *row);

#endif
