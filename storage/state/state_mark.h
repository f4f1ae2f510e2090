/* state_mark.h - PURE: encodes struct apply_mark as the one row of the table `mark`. */
#ifndef STORAGE_STATE_STATE_MARK_H
#define STORAGE_STATE_STATE_MARK_H

#include "storage/apply/apply.h"

enum {
    STATE_MARK_MAX = 18 * 8 + 16 + 2 * HASH_SIZE + 1 + 2 + HOLDERS_SAVED_MAX + 2 + RULES_SAVED_MAX +
                     2 + CLIENTS_SAVED_MAX + SETTINGS_COUNT * 8 + 2 * sizeof(struct erasure)
};

/* Returns the number of bytes. */
size_t state_mark_encode(const struct apply_mark *mark, uint8_t content[STATE_MARK_MAX]);

/* ERR_CORRUPT: the bytes are not a mark.
 * ERR_VERSION: it has a feature level that this version does not know. */
MUST_USE enum err state_mark_decode(struct span whole, struct apply_mark *mark);

#endif
