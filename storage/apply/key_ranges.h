/* key_ranges.h - PURE: finds the newest change under a prefix, usually without reading any key.
 *
 * The key space is divided into ranges, each with the id of its newest change or an upper bound for
 * that id. When a key changes, the id of its range becomes exact. A search splits ranges at both
 * ends of its prefix, and reads the keys of a range only if the range's upper bound could affect
 * the result. While reading the keys, the search divides the range into smaller ranges, so that a
 * search for another prefix reads only a few of those keys again.
 *
 * The ranges are only a cache. They start empty and differ between nodes, but a search gives the
 * same result on every node. */
#ifndef STORAGE_APPLY_KEY_RANGES_H
#define STORAGE_APPLY_KEY_RANGES_H

#include "common/err.h"
#include "storage/apply/recent_keys.h"

enum {
    KEY_RANGES_STRIDE = 64, /* the number of keys per range when a read divides a range */
    KEY_RANGES_MAX = 8192,  /* with more ranges than this, neighboring ranges are merged */
};

/* Visits the stored keys in order, including deleted keys, beginning with the first key that does
 * not sort before `from`. */
typedef enum err key_walk(void *owner, struct span from, key_visitor *visit, void *visitor);

struct key_range {
    struct blob *start; /* the range ends where the next one starts */
    uint64_t newest;
    bool is_exact; /* if false, `newest` is only an upper bound */
};

/* A zeroed struct is empty. */
struct key_ranges {
    struct key_range *at;
    uint32_t count, capacity;
};

struct key_search {
    struct span prefix;
    uint64_t above;   /* the search ignores changes up to this id */
    uint64_t last_id; /* the id of the newest change in the log */
    const struct recent_keys *recent;
    key_walk *walk; /* NULL if `recent` has all keys */
    void *owner;
};

void key_ranges_close(struct key_ranges *ranges);

/* Must be called for every change of a key. */
void key_ranges_add(struct key_ranges *ranges, struct span key, uint64_t id);

/* Sets *newest to the id of the newest change under the prefix, or to 0 if none is above
 * search->above. Returns the errors of search->walk. After an error, the only valid call is
 * key_ranges_close(). */
MUST_USE enum err key_ranges_search(struct key_ranges *ranges, const struct key_search *search,
                                    uint64_t *newest);

#endif
