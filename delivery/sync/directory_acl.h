/* directory_acl.h - writes the POSIX ACL of a directory, without a dependency on libacl. */
#ifndef DELIVERY_SYNC_DIRECTORY_ACL_H
#define DELIVERY_SYNC_DIRECTORY_ACL_H

#include <stdbool.h>
#include <sys/types.h>

#define ACL_ATTRIBUTE "system.posix_acl_access"

enum directory_acl_origin {
    DIRECTORY_ACL_NONE,
    DIRECTORY_ACL_OWN,      /* written by directory_acl_set with `replaces` set */
    DIRECTORY_ACL_EXTENDED, /* like DIRECTORY_ACL_OWN, but entries were added later */
    DIRECTORY_ACL_FOREIGN,  /* inherited, or set by hand */
};

/* Returns where the directory's ACL came from. An ACL that this module wrote with `replaces` is
 * recognized by a named-user entry for the directory's owner that has no permissions. That entry
 * does not affect access, because the kernel never consults named-user entries for the owner. */
enum directory_acl_origin directory_acl_origin(const char *path);

/* Atomically sets the directory's ACL so that it grants `mode`, and also gives `group` the
 * permissions in `granted`, such as S_IXGRP. If `replaces` is true, the existing entries are
 * dropped; otherwise they are kept, but limited to `mode`. Afterwards the group bits that stat()
 * reports include `granted`, but only `group` gains those permissions. On failure, returns false
 * with errno set. */
bool directory_acl_set(const char *path, bool replaces, mode_t mode, gid_t group, mode_t granted);

#endif
