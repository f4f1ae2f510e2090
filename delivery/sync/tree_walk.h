/* tree_walk.h - operations on a directory tree that another program may have written to. A walk
 * never descends into a symbolic link inside the tree. All functions that can fail return false
 * with errno set. */
#ifndef DELIVERY_SYNC_TREE_WALK_H
#define DELIVERY_SYNC_TREE_WALK_H

#include "common/secret_mask.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct tree_size {
    uint64_t files;       /* everything that is not a directory */
    uint64_t directories; /* not counting the root */
    uint64_t empty_directories;
};

bool tree_walk_count(const char *root, struct tree_size *size);

/* Returns true if both trees can be read, and have the same names, modes, owners and contents. */
bool tree_walk_equal(const char *root, const char *other);

/* Returns true if both files can be read, and have the same bytes. Either path may be a symbolic
 * link to the file. */
bool tree_walk_equal_files(const char *path, const char *other);

/* Gives the owner all permissions for every directory, so that the tree can be moved or removed. */
bool tree_walk_unlock(const char *root);

/* Appends to `names` the NUL-terminated name of each symbolic link whose target exists. */
bool tree_walk_list_links(const char *root, struct bytes *names);

/* Syncs the tree to disk, including the entry for `root` in its parent directory. */
bool tree_walk_sync(const char *root);

/* Passes the content of each private file under `root` to secret_mask_add, which hides that content
 * in the text of `mask`. A file is private if only its owner and the group of --private-group can
 * read it. `root` may be a symbolic link. */
void tree_walk_mask(const char *root, struct secret_mask *mask);

/* Calls `reader` for each regular file that can be opened. The `mode` argument is what
 * private_group_public_mode() returns for the file. */
typedef void tree_walk_reader(void *owner, const char *name, mode_t mode, int fd);
void tree_walk_read(const char *root, tree_walk_reader *reader, void *owner);

/* Removes the tree, including read-only directories. Succeeds if `root` does not exist. */
bool tree_walk_remove(const char *root);

#endif
