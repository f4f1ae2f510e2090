#include "delivery/sync/private_group.h"

#include "delivery/sync/sorted_walk.h"
#include "common/text.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#define NO_GROUP ((gid_t) - 1)

static gid_t group = NO_GROUP;
static bool is_unknown; /* a group was named, but not found, so it may be that of any file */

/* The static program cannot load the modules of getgrnam. */
static gid_t find_group(const char *name)
{
#ifdef STATIC_BUILD
    FILE *file = fopen("/etc/group", "re");
    const struct group *found = NULL;
    while (file != NULL && (found = fgetgrent(file)) != NULL && strcmp(found->gr_name, name) != 0)
        continue;
    if (file != NULL)
        fclose(file);
#else
    const struct group *found = getgrnam(name);
#endif
    return found != NULL ? found->gr_gid : NO_GROUP;
}

bool private_group_set(const char *name)
{
    uint64_t number;
    if (parse_u64(SPAN_TEXT(name), &number))
        group = number < NO_GROUP ? (gid_t)number : NO_GROUP;
    else
        group = find_group(name);
    is_unknown = group == NO_GROUP;
    return !is_unknown;
}

mode_t private_group_mode(mode_t mode)
{
    mode_t own = mode & S_IRWXU;
    return group == NO_GROUP ? own : own | (own & (S_IRUSR | S_IXUSR)) >> 3;
}

bool private_group_owns(const struct stat *info)
{
    return group == NO_GROUP || info->st_gid == group;
}

mode_t private_group_public_mode(const struct stat *info)
{
    bool is_only_group = (is_unknown || info->st_gid == group) && (info->st_mode & S_IROTH) == 0;
    return is_only_group ? info->st_mode & ~(mode_t)S_IRWXG : info->st_mode;
}

/* The permissions of the group would also turn on the entries of an inherited ACL. The file is not
 * opened, because closing it would release the locks of SQLite. */
bool private_group_share(const char *path)
{
    struct stat info;
    return group == NO_GROUP || (lstat(path, &info) == 0 && lchown(path, (uid_t)-1, group) == 0 &&
                                 (lremovexattr(path, "system.posix_acl_access") == 0 ||
                                  errno == ENODATA || errno == ENOTSUP) &&
                                 chmod(path, private_group_mode(info.st_mode)) == 0);
}

bool private_group_share_tree(const char *root)
{
    SCOPED(sorted_walk) walk = {0};
    char path[2 * PATH_MAX];
    if (group == NO_GROUP)
        return true;
    if (!sorted_walk_open(&walk, root))
        return false;
    while (sorted_walk_next(&walk))
        if ((walk.info.st_mode & (S_IRGRP | S_IROTH)) == 0 &&
            (S_ISREG(walk.info.st_mode) || S_ISDIR(walk.info.st_mode)) &&
            !private_group_share(path_join(path, sizeof path, root, walk.name)))
            return false;
    return true;
}
