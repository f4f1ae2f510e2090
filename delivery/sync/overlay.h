/* overlay.h - temporary changes to keys, layered over the local copy without modifying it.
 *
 * The functions of version_tree.h see the copy with its overlay. The overlay is a temporary table,
 * which spills to disk and disappears when the copy is closed. It does not affect the file, the
 * cursor or the number of rows of the copy. Errors are those of local_copy.h. */
#ifndef DELIVERY_SYNC_OVERLAY_H
#define DELIVERY_SYNC_OVERLAY_H

#include "delivery/sync/local_copy.h"

/* An SQL query for the rows of the copy with its overlay. */
#define OVERLAY_SELECT(columns, condition)                                                       \
    "SELECT " columns " FROM changes WHERE " condition                                           \
    " AND key NOT IN (SELECT key FROM overlay) UNION ALL SELECT " columns " FROM overlay WHERE " \
    "NOT removes AND " condition

/* Adds a row to the overlay. The row either sets the headers and data of a key, or removes the key.
 * Besides the errors of local_copy.h, returns ERR_CONFIG if the key is outside the prefix; the copy
 * stays usable after that error. */
MUST_USE enum err overlay_add(struct local_copy *copy, const struct ca_row *row);

/* Computes the digest of the copy with the overlay applied. The digest covers private values, so it
 * must be kept secret (see state_digest.h). */
MUST_USE enum err overlay_digest(struct local_copy *copy, struct state_digest *digest);

/* Removes all changes of the overlay. Every key of the copy then counts as changed. */
MUST_USE enum err overlay_clear(struct local_copy *copy);

#endif
