/* private_group.h - the group that may read private files, besides their owner.
 *
 * The group is a setting of the process, like the umask. If none is set, only the owner can read
 * private files. */
#ifndef DELIVERY_SYNC_PRIVATE_GROUP_H
#define DELIVERY_SYNC_PRIVATE_GROUP_H

#include <stdbool.h>
#include <sys/stat.h>

/* Sets the private group by name or number. Returns false if there is no such group. */
bool private_group_set(const char *name);

/* Returns the mode of a private file that would otherwise have `mode`. */
mode_t private_group_mode(mode_t mode);

/* Returns true if no private group is set, or if the file belongs to that group. */
bool private_group_owns(const struct stat *info);

/* Returns the mode of a file, without the group permissions if it belongs to the private group and
 * is not world-readable. The result tells whether the file is private. */
mode_t private_group_public_mode(const struct stat *info);

/* Lets the group read a file that only its owner can read. Returns false with errno set. */
bool private_group_share(const char *path);

/* Lets the group read all files and directories of a tree that only their owner can read. */
bool private_group_share_tree(const char *root);

/* Returns true if a private group is set, and this process is neither root nor a member of it. */
bool private_group_is_foreign(void);

/* Returns true if `mode` would keep the private group out of the state directory at `path`, and the
 * directory has no foreign ACL (see directory_acl.h). After a true result, directories keep their
 * owning group, and the following functions admit the private group with an ACL instead. Each
 * function prints a warning if it cannot admit the group. */
bool private_group_needs_acl(const char *path, mode_t mode);

/* Lets the group search one directory. For `replaces`, see directory_acl.h. */
bool private_group_admit(const char *path, bool replaces, mode_t mode);

/* Lets the group search all directories of a version. If a file is protected from other users only
 * by those directories, the group is kept out instead, with a warning if `warns` is set. Returns
 * false with errno set if the version cannot be read or the group cannot be kept out. */
bool private_group_admit_tree(const char *root, bool warns);

#endif
