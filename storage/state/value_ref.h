/* value_ref.h - PURE: a reference from a key's row in state.db to a value that is stored in the
 * log.
 *
 * Copying a large value into state.db would double the writes and the disk space. So from feature
 * level 4 on, the stored row refers to the log entry instead:
 *
 *  at size
 *   0  1  0xc1, a marker that no msgpack value can start with
 *   1  8  log index of the entry
 *   9  4  offset of the value in the entry's body
 *  13     the row with `size` instead of `data` (change.h)
 *
 * log_values.h reads such values, and copies them before their segment is deleted. */
#ifndef STORAGE_STATE_VALUE_REF_H
#define STORAGE_STATE_VALUE_REF_H

#include "storage/apply/effect_changes.h"

enum { VALUE_REF_BYTES_MIN = 1024 };

struct value_ref {
    uint64_t index; /* the log index of the entry, or 0 if the value is in the row itself */
    uint32_t offset;
};

/* Returns a reference to the value of changes->change, or zeros if the value should be copied into
 * state.db. A reference is used only if the value is large and makes up most of its entry, because
 * reading it requires reading the whole entry to verify the checksum. An entry therefore has at
 * most one such value. */
struct value_ref value_ref_choose(const struct effect_changes *changes);

/* Appends the 13-byte reference that precedes the row. */
void value_ref_encode(struct value_ref ref, struct bytes *out);

/* Removes the reference from the front of a stored row, and returns it. If the row has no
 * reference, returns a zeroed struct. */
struct value_ref value_ref_take(struct span *row);

#endif
