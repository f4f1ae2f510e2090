#include "delivery/sync/directory_acl.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { ENTRIES_MAX = 512, ADDED_MAX = 5, OWN_ENTRIES = 6 };

struct acl {
    struct posix_acl_xattr_header header;
    struct posix_acl_xattr_entry entries[ENTRIES_MAX + ADDED_MAX];
    size_t count;
};

/* Adds permissions to the entry for `tag` and `id`. A missing entry is inserted in sorted order,
 * because the kernel requires the entries to be ordered by tag. */
static void grant(struct acl *acl, uint16_t tag, uint32_t id, mode_t permissions)
{
    struct posix_acl_xattr_entry *at = acl->entries, *end = at + acl->count;
    while (at < end &&
           (le16toh(at->e_tag) < tag || (le16toh(at->e_tag) == tag && le32toh(at->e_id) < id)))
        at++;
    if (at == end || le16toh(at->e_tag) != tag || le32toh(at->e_id) != id) {
        memmove(at + 1, at, (size_t)(end - at) * sizeof *at);
        *at = (struct posix_acl_xattr_entry){.e_tag = htole16(tag), .e_id = htole32(id)};
        acl->count++;
    }
    at->e_perm |= htole16(permissions & S_IRWXO);
}

/* Returns true if setting an ACL would make the kernel clear the directory's set-group-ID bit. New
 * files would then no longer inherit the directory's group. */
static bool loses_group(const char *path)
{
    struct stat info;
    return lstat(path, &info) == 0 && (info.st_mode & S_ISGID) != 0 && geteuid() != 0 &&
           info.st_gid != getegid() && !group_member(info.st_gid);
}

static bool load(struct acl *acl, const char *path)
{
    ssize_t size = lgetxattr(path, ACL_ATTRIBUTE, acl, ENTRIES_MAX * sizeof *acl->entries);
    acl->count = size > 0 ? (size_t)size / sizeof *acl->entries : 0;
    return size >= 0 || errno == ENODATA;
}

enum directory_acl_origin directory_acl_origin(const char *path)
{
    struct acl acl;
    (void)load(&acl, path);
    for (size_t i = 0; i < acl.count; i++) {
        const struct posix_acl_xattr_entry *entry = &acl.entries[i];
        if (le16toh(entry->e_tag) == ACL_USER && le32toh(entry->e_id) == geteuid() &&
            entry->e_perm == 0)
            return acl.count == OWN_ENTRIES ? DIRECTORY_ACL_OWN : DIRECTORY_ACL_EXTENDED;
    }
    return acl.count > 0 ? DIRECTORY_ACL_FOREIGN : DIRECTORY_ACL_NONE;
}

bool directory_acl_set(const char *path, bool replaces, mode_t mode, gid_t group, mode_t granted)
{
    const uint32_t no_id = (uint32_t)ACL_UNDEFINED_ID;
    struct acl acl = {.header.a_version = htole32(POSIX_ACL_XATTR_VERSION)};
    if (!replaces && !load(&acl, path))
        return false;
    /* Limit the existing entries to the group permissions of `mode`. The ACL mask that is set below
     * also includes `granted`, and the existing entries must not gain access through the wider
     * mask. */
    for (size_t i = 0; i < acl.count; i++)
        acl.entries[i].e_perm &=
            htole16(le16toh(acl.entries[i].e_tag) == ACL_OTHER ? 0 : (mode & S_IRWXG) >> 3);
    if (acl.count == 0)
        grant(&acl, ACL_GROUP_OBJ, no_id, mode >> 3);
    if (replaces)
        grant(&acl, ACL_USER, geteuid(), 0);
    grant(&acl, ACL_USER_OBJ, no_id, mode >> 6);
    grant(&acl, ACL_GROUP, group, granted >> 3);
    grant(&acl, ACL_MASK, no_id, (mode | granted) >> 3);
    grant(&acl, ACL_OTHER, no_id, mode);
    errno = EPERM;
    return !loses_group(path) &&
           lsetxattr(path, ACL_ATTRIBUTE, &acl, sizeof acl.header + acl.count * sizeof *acl.entries,
                     0) == 0;
}
