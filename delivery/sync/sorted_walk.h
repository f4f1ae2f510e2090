/* sorted_walk.h - lists a tree in a fixed order, so that it can be compared with an earlier listing
 * without holding either in memory. Symbolic links are never followed. */
#ifndef DELIVERY_SYNC_SORTED_WALK_H
#define DELIVERY_SYNC_SORTED_WALK_H

#include "common/bytes.h"
#include "common/err.h"

#include <limits.h>
#include <sys/stat.h>

/* Zeroed is closed. */
struct sorted_walk {
    int root_fd;
    /* The names still to be visited, each preceded by a NUL. The next one is at the end. */
    struct bytes stack;
    /* The current entry. The root is ".", and the other names begin with "./". */
    char name[PATH_MAX];
    struct stat info;
    bool enters; /* the entry is a directory; the caller may clear this to skip its contents */
};

/* Returns false with errno set. */
bool sorted_walk_open(struct sorted_walk *walk, const char *root);
void sorted_walk_close(struct sorted_walk *walk);

/* Returns false at the end. Entries that cannot be read are left out. */
bool sorted_walk_next(struct sorted_walk *walk);

/* These functions split sorted_walk_next into two steps. sorted_walk_next_name advances and sets
 * `name`. sorted_walk_stat sets `info` and `enters`, or returns false if stat fails. The walk
 * descends into a directory only if sorted_walk_stat was called for it. */
bool sorted_walk_next_name(struct sorted_walk *walk);
bool sorted_walk_stat(struct sorted_walk *walk);

/* Compares two names by the order of the walk, like strcmp. */
int sorted_walk_compare(const char *one, const char *other);

#endif
