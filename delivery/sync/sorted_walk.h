/* sorted_walk.h - lists a tree in a fixed order, so that it can be compared with an earlier listing
 * without holding either in memory. Symbolic links are never followed. */
#ifndef DELIVERY_SYNC_SORTED_WALK_H
#define DELIVERY_SYNC_SORTED_WALK_H

#include "common/bytes.h"
#include "common/err.h"

#include <limits.h>
#include <sys/stat.h>

/* It is safe to close a zeroed struct. */
struct sorted_walk {
    int root_fd;
    /* The names still to be visited, each preceded by a NUL. The next one is at the end. */
    struct bytes stack;
    /* The current entry. The root is ".", and the other names begin with "./". */
    char name[PATH_MAX];
    struct stat info;
    bool enters; /* the entry is a directory; the caller may clear this to skip its contents */
};

/* On failure, returns false with errno set. */
bool sorted_walk_open(struct sorted_walk *walk, const char *root);
void sorted_walk_close(struct sorted_walk *walk);

/* Advances to the next entry, skipping entries that cannot be read. Returns false if no entry is
 * left. */
bool sorted_walk_next(struct sorted_walk *walk);

/* These functions split sorted_walk_next into two steps. sorted_walk_next_name advances and sets
 * `name`. sorted_walk_stat sets `info` and `enters`, or returns false if stat fails. The walk
 * descends into a directory only if sorted_walk_stat was called for it. */
bool sorted_walk_next_name(struct sorted_walk *walk);
bool sorted_walk_stat(struct sorted_walk *walk);

/* Compares two names by the order of the walk, like strcmp. */
int sorted_walk_compare(const char *one, const char *other);

#endif
