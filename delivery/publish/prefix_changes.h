/* prefix_changes.h - a list of changes that may be larger than memory. */
#ifndef DELIVERY_PUBLISH_PREFIX_CHANGES_H
#define DELIVERY_PUBLISH_PREFIX_CHANGES_H

#include "common/temporary_file.h"
#include "protocol/log/change.h"

/* Zeroed is empty. Beyond the size of one put, the changes move to a temporary file. */
struct prefix_changes {
    uint64_t count, size; /* the size is that of the changes in the body of a put */
    int error;            /* the errno of a failure of the file; the list is then unusable */
    struct bytes tail;    /* what follows the file */
    uint64_t file_size;
    bool has_file;
    struct temporary_file file;
};

/* Zeroed is at the first change. */
struct prefix_changes_walk {
    uint64_t offset;
    struct bytes record;
    int error; /* the errno if the walk has ended early */
};

/* Copies the change. */
void prefix_changes_add(struct prefix_changes *changes, const struct change *change);
void prefix_changes_close(struct prefix_changes *changes);

/* Returns the next change, which is borrowed from the walk until the next call. Returns false after
 * the last one, or with `walk->error` set. */
bool prefix_changes_next(const struct prefix_changes *changes, struct prefix_changes_walk *walk,
                         struct change *change);
void prefix_changes_walk_close(struct prefix_changes_walk *walk);

#endif
