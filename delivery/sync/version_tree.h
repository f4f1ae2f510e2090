/* version_tree.h - builds one version of a synced directory: a tree with a file for each key in the
 * local copy and its overlay (overlay.h). A large file, which is stored as an index key and several
 * part keys, is reassembled.
 *
 * Once a file is written, `sync` never changes its content or mode, because later versions share
 * the file through hard links. version_set.h manages where versions are stored and which version is
 * live. */
#ifndef DELIVERY_SYNC_VERSION_TREE_H
#define DELIVERY_SYNC_VERSION_TREE_H

#include "delivery/source/source_options.h"
#include "delivery/sync/local_copy.h"
#include "delivery/sync/touched_names.h"

struct file_modes {
    mode_t plain, executable, directory;
};

/* Counts the keys that become files. Returns the errors of sqlite_file.h, or ERR_ABORTED after a
 * stop signal. */
MUST_USE enum err version_tree_count(struct local_copy *copy, uint64_t *files);

/* Checks whether the changed keys of the copy differ from their files in the tree `live`, except
 * for files that match `ignored`, which may be NULL. Returns the errors of sqlite_file.h, or
 * ERR_ABORTED after a stop signal. */
MUST_USE enum err version_tree_differs(struct local_copy *copy, const struct file_modes *modes,
                                       const char *live, const struct source_list *ignored,
                                       bool *differs);

/* Like version_tree_build, but creates a temporary tree, which has no hard links to other versions
 * and is not synced to disk. */
MUST_USE enum err version_tree_write(struct local_copy *copy, const struct file_modes *modes,
                                     const char *path);

/* Creates the tree `path` and syncs it to disk. A file that is identical in the tree `live` is
 * hard-linked from there; `live` may be NULL. The file of an unchanged key is compared only if it
 * was modified after `verified_ns`. The umask must be 0. Returns ERR_CONFIG if a key cannot be a
 * file or a large file is corrupt, and otherwise the errors of version_tree_differs. After any
 * error, the caller must remove the tree. If `touched` is open, the entries that are created or
 * compared are added to it. */
MUST_USE enum err version_tree_build(struct local_copy *copy, const struct file_modes *modes,
                                     const char *live, uint64_t verified_ns, const char *path,
                                     struct touched_names *touched);

#endif
