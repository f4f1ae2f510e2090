/* directory_acl.h - writes the POSIX ACL of a directory, without a dependency on libacl. */
#ifndef DELIVERY_SYNC_DIRECTORY_ACL_H
#define DELIVERY_SYNC_DIRECTORY_ACL_H

#include <stdbool.h>
#include <sys/types.h>

#define ACL_ATTRIBUTE "system.posix_acl_access"

enum directory_acl_origin {
    DIRECTORY_ACL_NONE,
    DIRECTORY_ACL_OWN,      /* written with `replaces` */
    DIRECTORY_ACL_EXTENDED, /* the same, but someone has added entries */
    DIRECTORY_ACL_FOREIGN,  /* inherited, or set by hand */
};

/* An own ACL is marked by an empty entry that names the owner, which the kernel never consults. */
enum directory_acl_origin directory_acl_origin(const char *path);

/* Atomically limits the directory's ACL to `mode`, or `replaces` it. In addition, `group` gets the
 * permissions in `granted`, such as S_IXGRP. The group's bits of the resulting mode include these,
 * but no other group gains them. Returns false with errno set. */
bool directory_acl_set(const char *path, bool replaces, mode_t mode, gid_t group, mode_t granted);

#endif
