/* prefix_marker.h - PURE: the keys that say that a directory is being changed in several puts.
 *
 * The marker of web/ is web//incomplete. Its value is {} while a writer only claims the prefix, and
 * {"base":ID,"tree":"…"} once keys may have changed. The order of the puts is in prefix_steps.h. */
#ifndef DELIVERY_FORMAT_PREFIX_MARKER_H
#define DELIVERY_FORMAT_PREFIX_MARKER_H

#include "common/string_table.h"

#define PREFIX_MARKER_NAME "/incomplete" /* follows a prefix that ends in / */

enum { PREFIX_MARKER_TREE_SIZE = 65 };

struct prefix_marker {
    bool has_base;                      /* false for a claim */
    uint64_t base;                      /* the last complete state of the directory */
    char tree[PREFIX_MARKER_TREE_SIZE]; /* identifies what is being written */
};

/* Replaces the content of `key`, and returns it as a string. Its NUL is not counted in `key->size`.
 */
const char *prefix_marker_key(struct span prefix, struct bytes *key);

/* Returns true for the marker of any directory. */
bool prefix_marker_is_key(struct span key);

void prefix_marker_encode(const struct prefix_marker *marker, struct bytes *json);

/* A value without a valid `base` counts as a claim. */
struct prefix_marker prefix_marker_decode(struct span json);

/* ---- the markers under a prefix -------------------------------------------------------------- */

struct prefix_markers_entry {
    uint64_t id; /* of the existing marker; 0: there is none yet */
    struct prefix_marker found;
};

/* The markers that exist, and those that a change needs. The first is that of the prefix. */
struct prefix_markers {
    struct string_table keys;
    struct prefix_markers_entry *entries; /* in the order of `keys` */
    uint32_t found_count;
};

void prefix_markers_open(struct prefix_markers *markers, const char *prefix);
void prefix_markers_close(struct prefix_markers *markers);

/* Call this for each key under the prefix. Returns true, and records it, if it is a marker. */
bool prefix_markers_note(struct prefix_markers *markers, struct span key, uint64_t id,
                         struct span value);

/* Adds a marker for each subdirectory that contains this key, which will change. */
void prefix_markers_cover(struct prefix_markers *markers, struct span key);

/* Returns the number of a marker with a base that was not written for `tree`, or
 * STRING_TABLE_NONE. Only a writer that determines every key may continue then. If `tree` is NULL,
 * any marker with a base counts. */
uint32_t prefix_markers_find_foreign(const struct prefix_markers *markers, const char *tree);

/* Returns the last complete state of a marker's directory, if the markers were read at `id`. */
uint64_t prefix_markers_base(const struct prefix_markers *markers, uint32_t number, uint64_t id);

#endif
