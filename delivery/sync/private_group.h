/* private_group.h - the group that may read private files, besides their owner.
 *
 * It is a setting of the process, like the umask. Without one, only the owner can read them. */
#ifndef DELIVERY_SYNC_PRIVATE_GROUP_H
#define DELIVERY_SYNC_PRIVATE_GROUP_H

#include <stdbool.h>
#include <sys/stat.h>

/* Takes a name or a number. Returns false if there is no such group. */
bool private_group_set(const char *name);

/* Returns the mode of a private file that would otherwise have `mode`. */
mode_t private_group_mode(mode_t mode);

/* Returns true if there is no such group, or if the file belongs to it. */
bool private_group_owns(const struct stat *info);

/* Returns the mode of a file without what only that group may do, to tell whether it is private. */
mode_t private_group_public_mode(const struct stat *info);

/* Lets the group read a file that only its owner can read. Returns false with errno set. */
bool private_group_share(const char *path);

/* Does that for all such files of a tree, and for its directories. */
bool private_group_share_tree(const char *root);

/* Returns true if there is a group, and this process is neither root nor a member of it. */
bool private_group_is_foreign(void);

/* Returns true if `mode` would keep the group out of the state directory at `path`, unless that has
 * a foreign ACL. From then on, directories keep their group, and the following functions let this
 * one in with an ACL. All print a warning if they cannot. */
bool private_group_needs_acl(const char *path, mode_t mode);

/* Lets the group search one directory. For `replaces`, see directory_acl.h. */
bool private_group_admit(const char *path, bool replaces, mode_t mode);

/* Lets it search all directories of a version, unless they alone protect one of its files; the
 * group is then kept out, with a warning if `warns`. Returns false with errno set if that fails. */
bool private_group_admit_tree(const char *root, bool warns);

#endif
