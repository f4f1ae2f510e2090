/* prefix_changes.h - a list of changes that may be larger than memory. */
#ifndef DELIVERY_PUBLISH_PREFIX_CHANGES_H
#define DELIVERY_PUBLISH_PREFIX_CHANGES_H

#include "common/temporary_file.h"
#include "protocol/log/change.h"

/* A zeroed list is empty. Once the changes exceed the maximum size of a put, they are moved to a
 * temporary file. */
struct prefix_changes {
    uint64_t count, size; /* `size` is in bytes, as encoded in the body of a put */
    int error;            /* errno if the temporary file failed; the list is then unusable */
    struct bytes tail;    /* the newest records, which are not in the file */
    uint64_t file_size;
    bool has_file;
    struct temporary_file file;
};

/* An iterator over the list. A zeroed iterator starts at the first change. */
struct prefix_changes_walk {
    uint64_t offset;
    struct bytes record;
    int error; /* errno if an error has ended the iteration, otherwise 0 */
};

/* Appends a copy of the change to the list. */
void prefix_changes_add(struct prefix_changes *changes, const struct change *change);
void prefix_changes_close(struct prefix_changes *changes);

/* Returns the next change, which is borrowed from `walk` until the next call. Returns false at the
 * end of the list. On an error, sets `walk->error` and returns false. */
bool prefix_changes_next(const struct prefix_changes *changes, struct prefix_changes_walk *walk,
                         struct change *change);
void prefix_changes_walk_close(struct prefix_changes_walk *walk);

#endif
