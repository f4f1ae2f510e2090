#include "delivery/sync/state_dir.h"

#include "delivery/sync/directory_acl.h"
#include "delivery/sync/private_group.h"
#include "delivery/sync/sorted_walk.h"
#include "delivery/sync/tree_walk.h"
#include "common/file.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

enum {
    PARENT_BYTES_MAX = 2048, /* leaves room in a path for a version name and the longest key */
    NAME_BYTES_MAX = 240,    /* leaves room in a name for suffixes such as "-journal" */
};

static enum err create(const struct state_dir *state, struct failure *failure)
{
    struct stat info;
    if (mkdir(state->path, state->mode) == 0 ? !file_sync(state->parent) : errno != EEXIST)
        return failure_set_errno(failure, "create", state->path);
    if (lstat(state->path, &info) != 0)
        return failure_set_errno(failure, "read", state->path);
    if (!S_ISDIR(info.st_mode) || info.st_uid != geteuid())
        return failure_set(
            failure, ERR_DENIED,
            "%s is not a directory of this user; run sync as its owner, or remove it", state->path);
    return ERR_NONE;
}

/* Locks the state directory with fcntl. A lock taken with flock would be shared with a child
 * process between fork and exec. */
static enum err lock(struct state_dir *state, struct failure *failure)
{
    char path[PATH_MAX];
    struct flock whole = {.l_type = F_WRLCK};
    path_join(path, sizeof path, state->path, "lock");
    state->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (state->lock_fd < 0)
        return failure_set_errno(failure, "open", path);
    state->is_locked = fcntl(state->lock_fd, F_SETLK, &whole) == 0;
    if (state->is_locked)
        return ERR_NONE;
    if (errno != EAGAIN && errno != EACCES)
        return failure_set_errno(failure, "lock", path);
    return failure_set(failure, ERR_LOCKED, "another sync is already running on %s; stop it first",
                       state->target);
}

/* Sets the directory's mode, but keeps its set-group-ID bit, through which new files inherit the
 * group that is meant to read them. Also removes an ACL that `sync` wrote earlier for
 * --private-group. The directory is restricted to its owner before the ACL is removed, because
 * otherwise the ACL's mask would become the directory's group permissions. */
static bool set_mode(const char *path, mode_t mode)
{
    struct stat info;
    if (stat(path, &info) != 0)
        return false;
    if (directory_acl_origin(path) == DIRECTORY_ACL_OWN) {
        if (chmod(path, info.st_mode & (S_IRWXU | S_ISGID)) != 0 ||
            lremovexattr(path, ACL_ATTRIBUTE) != 0)
            return false;
    } else if ((info.st_mode & ACCESSPERMS) == mode) {
        return true;
    }
    return chmod(path, mode | (info.st_mode & S_ISGID)) == 0;
}

/* Lets the group of --private-group enter the state directory. The permissions of the existing
 * directories in versions/ are adjusted first. They may contain files that the group must not
 * access, and that have so far been protected only by the mode of the state directory. */
static bool admit_private_group(const struct state_dir *state, mode_t mode)
{
    SCOPED(sorted_walk) walk = {0};
    char versions[PATH_MAX], path[2 * PATH_MAX];
    path_join(versions, sizeof versions, state->path, "versions");
    if ((mkdir(versions, 0755) != 0 && errno != EEXIST) || !sorted_walk_open(&walk, versions) ||
        !sorted_walk_next(&walk) || !private_group_admit(versions, false, walk.info.st_mode))
        return false;
    for (; sorted_walk_next(&walk); walk.enters = false)
        if (S_ISDIR(walk.info.st_mode) &&
            !private_group_admit_tree(path_join(path, sizeof path, versions, walk.name), false))
            return false;
    bool replaces = directory_acl_origin(state->path) != DIRECTORY_ACL_EXTENDED;
    return private_group_admit(state->path, replaces, mode);
}

/* Sets `state->allowed` to the permission bits that a new file can get. A default ACL limits these
 * bits in place of the umask, so the function creates a probe file and reads its mode. */
static bool find_allowed_modes(struct state_dir *state)
{
    char path[PATH_MAX];
    struct stat info;
    path_join(path, sizeof path, state->temporary, "probe");
    if (mknod(path, S_IFREG | ACCESSPERMS, 0) != 0 || lstat(path, &info) != 0)
        return false;
    state->allowed = (info.st_mode & ACCESSPERMS) | S_IRWXU;
    return unlink(path) == 0;
}

enum err state_dir_locate(struct state_dir *state, const char *target, struct failure *failure)
{
    char for_parent[PATH_MAX], for_name[PATH_MAX], own[NAME_MAX + 1];
    span_to_string(for_parent, sizeof for_parent, SPAN_TEXT(target));
    span_to_string(for_name, sizeof for_name, SPAN_TEXT(target));
    const char *parent = dirname(for_parent), *name = basename(for_name);
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "/") == 0)
        return failure_set(failure, ERR_CONFIG,
                           "'%s' cannot be replaced; name a path that does not exist yet", target);
    if (realpath(parent, state->parent) == NULL)
        return failure_set_errno(failure, "use the parent directory", parent);
    if (strlen(state->parent) > PARENT_BYTES_MAX || strlen(name) > NAME_BYTES_MAX)
        return failure_set(failure, ERR_CONFIG, "the path is too long: %s", target);
    const char *base = strcmp(state->parent, "/") == 0 ? "" : state->parent;
    snprintf(own, sizeof own, ".%s.sync", name);
    path_join(state->target, sizeof state->target, base, name);
    path_join(state->path, sizeof state->path, base, own);
    path_join(state->temporary, sizeof state->temporary, state->path, "tmp");
    state->name = state->path + strlen(base) + 1;
    return ERR_NONE;
}

enum err state_dir_open(struct state_dir *state, struct failure *failure)
{
    state_dir_close(state);
    TRY(create(state, failure));
    TRY(lock(state, failure));
    if (!tree_walk_remove(state->temporary) || mkdir(state->temporary, 0700) != 0 ||
        !find_allowed_modes(state))
        return failure_set_errno(failure, "create", state->temporary);
    mode_t mode = state->mode & state->allowed;
    if (mode == 0 || (state->has_versions && private_group_needs_acl(state->path, mode) &&
                      admit_private_group(state, mode)))
        return ERR_NONE;
    if (!set_mode(state->path, mode))
        return failure_set_errno(failure, "set the mode of", state->path);
    return ERR_NONE;
}

void state_dir_close(struct state_dir *state)
{
    if (state->lock_fd > 0)
        close(state->lock_fd);
    state->lock_fd = 0;
    state->is_locked = false;
}

bool state_dir_is_intact(const struct state_dir *state)
{
    char path[PATH_MAX];
    struct stat held, named;
    return state->is_locked && fstat(state->lock_fd, &held) == 0 &&
           stat(path_join(path, sizeof path, state->path, "lock"), &named) == 0 &&
           held.st_dev == named.st_dev && held.st_ino == named.st_ino &&
           access(state->temporary, F_OK) == 0;
}
