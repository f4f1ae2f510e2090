/* private_group.h - manages the private group (--private-group): the Unix group that may read
 * private files, in addition to the files' owner.
 *
 * The group is a setting of the process, like the umask. If none is set, only the owner can read
 * private files. */
#ifndef DELIVERY_SYNC_PRIVATE_GROUP_H
#define DELIVERY_SYNC_PRIVATE_GROUP_H

#include <stdbool.h>
#include <sys/stat.h>

/* Sets the private group by name or number. Returns false if there is no such group. */
bool private_group_set(const char *name);

/* Converts the `mode` of an ordinary file to the mode for a private file. Only the owner's
 * permissions are kept, and the private group, if set, gets the owner's read and execute bits. */
mode_t private_group_mode(mode_t mode);

/* Returns true if no private group is set, or if the file belongs to that group. */
bool private_group_owns(const struct stat *info);

/* Returns the mode of a file, disregarding the access of the private group: the group bits are
 * cleared if the file belongs to the private group and is not world-readable. A file is therefore
 * private if the result lets only the owner read it. */
mode_t private_group_public_mode(const struct stat *info);

/* Lets the group read a file that only its owner can read. Returns false with errno set. */
bool private_group_share(const char *path);

/* Lets the group read all files and directories of a tree that only their owner can read. */
bool private_group_share_tree(const char *root);

/* Returns true if a private group is set, and this process is neither root nor a member of it. */
bool private_group_is_foreign(void);

/* Returns true if the private group needs an ACL entry to enter the state directory at `path`. That
 * is the case if `mode` would keep the group out, and the directory has no inherited or manually
 * set ACL (see directory_acl.h). After this function has returned true, this module gives the group
 * access to directories through ACLs, instead of changing their owning group, and prints a warning
 * if it cannot set an ACL. */
bool private_group_needs_acl(const char *path, mode_t mode);

/* Gives the private group search (execute) permission on one directory. For `replaces`, see
 * directory_acl.h. */
bool private_group_admit(const char *path, bool replaces, mode_t mode);

/* Gives the private group search permission on all directories under `root`. The tree may contain a
 * file that is protected only by the permissions of its parent directories. To avoid exposing such
 * a file, the group is denied access to `root` instead, with a warning if `warns` is set. Returns
 * false with errno set if the tree cannot be read or the group cannot be kept out. */
bool private_group_admit_tree(const char *root, bool warns);

#endif
