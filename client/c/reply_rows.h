/* reply_rows.h - reads a list of a reply, an array of msgpack maps, into an array of structs. */
#ifndef CLIENT_C_REPLY_ROWS_H
#define CLIENT_C_REPLY_ROWS_H

#include "common/err.h"
#include "protocol/wire.h"

/* Zeroed memory for the rows. `copy` is called for each field of a row; those that it does not know
 * are of later versions. */
struct reply_rows {
    void *at;
    size_t size; /* of a row */
    uint32_t max;
    void (*copy)(void *row, struct span key, const struct wire_value *value);
};

/* Reads at most `max` rows. ERR_BAD_MESSAGE: not such an array. */
MUST_USE enum err reply_rows_copy(const struct reply_rows *rows, struct span array,
                                  uint32_t *count);

/* Reads one row, a map, from `*rest`. False: it is none. */
bool reply_rows_copy_row(const struct reply_rows *rows, struct span *rest, void *row);

#endif
