/* directory_acl.h - writes the POSIX ACL of a directory, without a dependency on libacl. */
#ifndef DELIVERY_SYNC_DIRECTORY_ACL_H
#define DELIVERY_SYNC_DIRECTORY_ACL_H

#include <stdbool.h>
#include <sys/types.h>

#define ACL_OWN       "system.posix_acl_access"
#define ACL_INHERITED "system.posix_acl_default"

/* Atomically gives the directory the ACL `base` as limited by `mode`. In addition, `group` gets the
 * permissions in `granted`, such as S_IXGRP. The group's bits of the resulting mode include these,
 * but no other group gains them. Returns false with errno set. */
bool directory_acl_set(const char *path, const char *base, mode_t mode, gid_t group,
                       mode_t granted);

#endif
