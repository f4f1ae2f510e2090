#include "delivery/sync/private_group.h"

#include "client/program/print_text.h"
#include "delivery/sync/directory_acl.h"
#include "delivery/sync/sorted_walk.h"
#include "common/text.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#define NO_GROUP ((gid_t) - 1)

static gid_t group = NO_GROUP;
static const char *group_name;
static bool needs_acl;
/* True if the group given with --private-group was not found. Its id is then unknown, so the group
 * of every file is treated as if it were the private group. */
static bool is_unknown;

/* Looks up a group by name. The static build reads /etc/group itself, because it cannot load the
 * NSS modules that getgrnam() needs. */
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

static bool can_search(const struct stat *info)
{
    return (info->st_mode & (info->st_gid == group ? S_IXGRP : S_IXOTH)) != 0;
}

static bool grant(const char *path, bool replaces, mode_t mode, mode_t granted)
{
    if (directory_acl_set(path, replaces, mode, group, granted))
        return true;
    print_stderr("sync: warning: the group %s cannot read its files, because the ACL of %s cannot "
                 "be set: %s; use --mode 0644, or a file system with ACLs",
                 group_name, path, strerror(errno));
    return false;
}

/* Advances the walk to the first entry that other users could access if they could enter its parent
 * directories: a world-readable file, or a world-writable file or directory. Returns false if there
 * is none. */
static bool find_unprotected(struct sorted_walk *walk)
{
    while (sorted_walk_next(walk))
        if (!S_ISLNK(walk->info.st_mode) &&
            (walk->info.st_mode & (S_ISDIR(walk->info.st_mode) ? S_IWOTH : S_IROTH | S_IWOTH)) != 0)
            return true;
    return false;
}

bool private_group_set(const char *name)
{
    uint64_t number;
    if (parse_u64(SPAN_TEXT(name), &number))
        group = number < NO_GROUP ? (gid_t)number : NO_GROUP;
    else
        group = find_group(name);
    group_name = name;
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

/* Any inherited ACL is removed, because granting group permissions would also enable the ACL's
 * entries. The file is changed by path and never opened, because closing a descriptor would release
 * the POSIX locks that SQLite holds on the file. */
bool private_group_share(const char *path)
{
    struct stat info;
    return group == NO_GROUP ||
           (lstat(path, &info) == 0 && lchown(path, (uid_t)-1, group) == 0 &&
            (lremovexattr(path, ACL_ATTRIBUTE) == 0 || errno == ENODATA || errno == ENOTSUP) &&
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
    while (sorted_walk_next(&walk)) {
        mode_t mode = walk.info.st_mode;
        path_join(path, sizeof path, root, walk.name);
        if ((mode & (S_IRGRP | S_IROTH)) != 0 || !(S_ISREG(mode) || S_ISDIR(mode)))
            continue;
        if (S_ISREG(mode) || !needs_acl) {
            if (!private_group_share(path))
                return false;
        } else if (strcmp(walk.name, ".") != 0) {
            (void)grant(path, false, mode, S_IRGRP | S_IXGRP);
        }
    }
    return true;
}

bool private_group_is_foreign(void)
{
    return group != NO_GROUP && geteuid() != 0 && getegid() != group && !group_member(group);
}

bool private_group_needs_acl(const char *path, mode_t mode)
{
    struct stat info;
    if (group == NO_GROUP || lstat(path, &info) != 0)
        return false;
    info.st_mode = mode;
    bool is_foreign = directory_acl_origin(path) == DIRECTORY_ACL_FOREIGN;
    if (is_foreign && !can_search(&info))
        print_stderr("sync: warning: %s already has an ACL, so sync adds none; make sure that the "
                     "group %s can enter the directories, or use --mode 0644",
                     path, group_name);
    needs_acl = !is_foreign && !can_search(&info);
    return needs_acl;
}

bool private_group_admit(const char *path, bool replaces, mode_t mode)
{
    return grant(path, replaces, mode, S_IXGRP);
}

bool private_group_admit_tree(const char *root, bool warns)
{
    SCOPED(sorted_walk) search = {0}, walk = {0};
    char path[2 * PATH_MAX];
    struct stat info;
    if (!needs_acl)
        return true;
    if (lstat(root, &info) != 0 || !sorted_walk_open(&search, root) ||
        !sorted_walk_open(&walk, root))
        return false;
    if (find_unprotected(&search)) {
        if (warns)
            print_stderr(
                "sync: warning: the group %s cannot enter a version, because only its directory "
                "protects %s from other users; set the mode of that file in the render "
                "command, for example with umask 027",
                group_name, search.name);
        mode_t closed = info.st_gid == group ? S_IRWXG | S_IRWXO : S_IRWXO;
        return (info.st_mode & closed) == 0 || chmod(root, info.st_mode & ALLPERMS & ~closed) == 0;
    }
    for (bool is_set = true; is_set && sorted_walk_next(&walk);)
        if (S_ISDIR(walk.info.st_mode) && (walk.info.st_gid == group || !can_search(&walk.info)))
            is_set = grant(path_join(path, sizeof path, root, walk.name), false, walk.info.st_mode,
                           S_IXGRP);
    return true;
}
