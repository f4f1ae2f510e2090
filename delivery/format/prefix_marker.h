/* prefix_marker.h - PURE: marker keys, which show that a directory is being changed in several
 * puts.
 *
 * The marker of web/ is web//incomplete. While a writer has reserved the prefix but changed no key,
 * the marker's value is {}, which is called a claim. Once keys may have changed, the value is
 * {"base":ID,"tree":"…"}. The order of the puts is in prefix_steps.h. */
#ifndef DELIVERY_FORMAT_PREFIX_MARKER_H
#define DELIVERY_FORMAT_PREFIX_MARKER_H

#include "common/string_table.h"

#define PREFIX_MARKER_NAME "/incomplete" /* appended to a prefix that ends in / */

enum { PREFIX_MARKER_TREE_SIZE = 65 };

struct prefix_marker {
    bool has_base;                      /* false for a claim */
    uint64_t base;                      /* id of the directory's last complete state */
    char tree[PREFIX_MARKER_TREE_SIZE]; /* identifies the set of files being written */
};

/* Builds the marker key of `prefix` in `key`, replacing its content, and returns it as a string.
 * The NUL is not counted in `key->size`. */
const char *prefix_marker_key(struct span prefix, struct bytes *key);

/* Returns true for the marker of any directory. */
bool prefix_marker_is_key(struct span key);

void prefix_marker_encode(const struct prefix_marker *marker, struct bytes *json);

/* Decodes a marker's value. A value without a valid `base` is treated as a claim. */
struct prefix_marker prefix_marker_decode(struct span json);

/* ---- the markers under a prefix -------------------------------------------------------------- */

struct prefix_markers_entry {
    uint64_t id; /* change id of the existing marker, or 0 if it does not exist yet */
    struct prefix_marker found;
};

/* The markers that exist under a prefix, plus the markers that a publish must create. The first
 * entry is the marker of the prefix itself. */
struct prefix_markers {
    struct string_table keys;
    struct prefix_markers_entry *entries; /* in the order of `keys` */
    uint32_t found_count;
};

void prefix_markers_open(struct prefix_markers *markers, const char *prefix);
void prefix_markers_close(struct prefix_markers *markers);

/* Call this for each key under the prefix. If the key is a marker, records the marker and returns
 * true. */
bool prefix_markers_note(struct prefix_markers *markers, struct span key, uint64_t id,
                         struct span value);

/* Call this for a key that will be changed. Adds a marker for each subdirectory on the key's
 * path. */
void prefix_markers_cover(struct prefix_markers *markers, struct span key);

/* Returns the index in `keys` of a marker that has a base and was written for a tree other than
 * `tree`, or STRING_TABLE_NONE. Such a marker belongs to an unfinished publish of other files, so a
 * writer may continue only if its own write defines the final state of every key under the prefix.
 * If `tree` is NULL, any marker with a base counts. */
uint32_t prefix_markers_find_foreign(const struct prefix_markers *markers, const char *tree);

/* Returns the change id of the last complete state of a marker's directory. `number` is the
 * marker's index in `keys`. `id` is the change at which the markers were read. */
uint64_t prefix_markers_base(const struct prefix_markers *markers, uint32_t number, uint64_t id);

#endif
