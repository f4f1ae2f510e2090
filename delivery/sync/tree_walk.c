#include "delivery/sync/tree_walk.h"

#include "delivery/sync/flush_list.h"
#include "delivery/sync/private_group.h"
#include "common/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* It is safe to close a zeroed struct. */
struct walk {
    /* Called for each entry. A directory is visited before its contents are read. `name` is "." for
     * the root, and begins with "./" otherwise. */
    bool (*visit)(struct walk *walk, const char *name, const struct stat *info);
    int root_fd, other_fd;
    struct bytes directories; /* names of the directories found, each ending with a NUL */
    struct tree_size size;
    struct flush_list flush;
    struct secret_mask *mask;
    struct bytes *links;
    tree_walk_reader *reader;
    void *owner;
};

static void walk_close(struct walk *walk)
{
    int cause = errno;
    if (walk->root_fd > 0)
        close(walk->root_fd);
    if (walk->other_fd > 0)
        close(walk->other_fd);
    bytes_close(&walk->directories);
    flush_list_close(&walk->flush);
    errno = cause;
}

static int open_at(int directory_fd, const char *name)
{
    return openat(directory_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
}

static bool add_entry(struct walk *walk, const char *name)
{
    struct stat info;
    if (fstatat(walk->root_fd, name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    if (S_ISDIR(info.st_mode))
        bytes_append(&walk->directories, name, strlen(name) + 1);
    else
        walk->size.files++;
    return walk->visit == NULL || walk->visit(walk, name, &info);
}

static bool read_entries(struct walk *walk, const char *directory, DIR *listing)
{
    char name[PATH_MAX];
    for (bool is_empty = true;;) {
        errno = 0;
        const struct dirent *entry = readdir(listing);
        if (entry == NULL) {
            walk->size.empty_directories += is_empty && strcmp(directory, ".") != 0;
            return errno == 0;
        }
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        is_empty = false;
        errno = ENAMETOOLONG;
        if (snprintf(name, sizeof name, "%s/%s", directory, entry->d_name) >= PATH_MAX ||
            !add_entry(walk, name))
            return false;
    }
}

static bool read_directory(struct walk *walk, const char *directory)
{
    int fd = open_at(walk->root_fd, directory);
    DIR *listing = fd >= 0 ? fdopendir(fd) : NULL;
    bool is_read = listing != NULL && read_entries(walk, directory, listing);
    int cause = errno;
    if (listing != NULL)
        closedir(listing);
    else if (fd >= 0)
        close(fd);
    errno = cause;
    return is_read;
}

static bool walk_run(struct walk *walk, const char *root)
{
    char directory[PATH_MAX];
    walk->root_fd = open_at(AT_FDCWD, root);
    if (walk->root_fd < 0 || !add_entry(walk, "."))
        return false;
    for (size_t at = 0; at < walk->directories.size; at += strlen(directory) + 1) {
        snprintf(directory, sizeof directory, "%s", (const char *)walk->directories.data + at);
        walk->size.directories += at > 0;
        if (!read_directory(walk, directory))
            return false;
    }
    return true;
}

/* ---- the visits ------------------------------------------------------------------------------ */

static bool have_equal_bytes(int fd, int other_fd)
{
    uint8_t ours[KiB(16)], theirs[KiB(16)];
    for (;;) {
        ssize_t size = read(fd, ours, sizeof ours);
        if (size < 0 || read(other_fd, theirs, sizeof theirs) != size ||
            memcmp(ours, theirs, (size_t)size) != 0)
            return false;
        if (size == 0)
            return true;
    }
}

static bool compare_and_close(int fd, int other_fd)
{
    bool is_equal = fd >= 0 && other_fd >= 0 && have_equal_bytes(fd, other_fd);
    if (fd >= 0)
        close(fd);
    if (other_fd >= 0)
        close(other_fd);
    return is_equal;
}

static bool are_equal_links(const struct walk *walk, const char *name)
{
    char ours[PATH_MAX], theirs[PATH_MAX];
    ssize_t size = readlinkat(walk->root_fd, name, ours, sizeof ours);
    return size >= 0 && readlinkat(walk->other_fd, name, theirs, sizeof theirs) == size &&
           memcmp(ours, theirs, (size_t)size) == 0;
}

static bool compare(struct walk *walk, const char *name, const struct stat *info)
{
    struct stat other;
    if (fstatat(walk->other_fd, name, &other, AT_SYMLINK_NOFOLLOW) != 0 ||
        other.st_mode != info->st_mode || other.st_uid != info->st_uid ||
        other.st_gid != info->st_gid)
        return false;
    if (S_ISLNK(info->st_mode))
        return are_equal_links(walk, name);
    return !S_ISREG(info->st_mode) ||
           compare_and_close(open_at(walk->root_fd, name), open_at(walk->other_fd, name));
}

static bool unlock_at(int directory_fd, const char *name, const struct stat *info)
{
    return !S_ISDIR(info->st_mode) || (info->st_mode & S_IRWXU) == S_IRWXU ||
           fchmodat(directory_fd, name, (info->st_mode & ALLPERMS) | S_IRWXU, 0) == 0;
}

static bool unlock(struct walk *walk, const char *name, const struct stat *info)
{
    return unlock_at(walk->root_fd, name, info);
}

static bool note_for_sync(struct walk *walk, const char *name, const struct stat *info)
{
    if (S_ISDIR(info->st_mode) || S_ISREG(info->st_mode))
        flush_list_add(&walk->flush, name);
    return true;
}

static bool note_link(struct walk *walk, const char *name, const struct stat *info)
{
    if (S_ISLNK(info->st_mode) && faccessat(walk->root_fd, name, F_OK, 0) == 0)
        bytes_append(walk->links, name, strlen(name) + 1);
    return true;
}

static bool add_to_mask(struct walk *walk, const char *name, const struct stat *info)
{
    uint8_t buffer[KiB(16)];
    bool is_secret =
        S_ISREG(info->st_mode) && (private_group_public_mode(info) & (S_IRGRP | S_IROTH)) == 0;
    int fd = is_secret ? open_at(walk->root_fd, name) : -1;
    if (fd < 0)
        return true;
    for (ssize_t size; (size = read(fd, buffer, sizeof buffer)) > 0;)
        secret_mask_add(walk->mask, SPAN(buffer, (size_t)size));
    close(fd);
    return true;
}

static bool read_file(struct walk *walk, const char *name, const struct stat *info)
{
    int fd = S_ISREG(info->st_mode) ? open_at(walk->root_fd, name) : -1;
    if (fd >= 0) {
        walk->reader(walk->owner, name + strlen("./"), private_group_public_mode(info), fd);
        close(fd);
    }
    return true;
}

/* ---- the public functions -------------------------------------------------------------------- */

bool tree_walk_count(const char *root, struct tree_size *size)
{
    SCOPED(walk) walk = {0};
    bool is_read = walk_run(&walk, root);
    *size = walk.size;
    return is_read;
}

bool tree_walk_equal(const char *root, const char *other)
{
    SCOPED(walk) walk = {.visit = compare, .other_fd = open_at(AT_FDCWD, other)};
    struct tree_size size;
    return walk.other_fd >= 0 && walk_run(&walk, root) && tree_walk_count(other, &size) &&
           size.files == walk.size.files && size.directories == walk.size.directories;
}

bool tree_walk_equal_files(const char *path, const char *other)
{
    int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK;
    return compare_and_close(open(path, flags), open(other, flags));
}

bool tree_walk_unlock(const char *root)
{
    SCOPED(walk) walk = {.visit = unlock};
    struct stat info;
    return lstat(root, &info) == 0 && unlock_at(AT_FDCWD, root, &info) && walk_run(&walk, root);
}

bool tree_walk_list_links(const char *root, struct bytes *names)
{
    SCOPED(walk) walk = {.visit = note_link, .links = names};
    return walk_run(&walk, root);
}

bool tree_walk_sync(const char *root)
{
    SCOPED(walk) walk = {.visit = note_for_sync};
    flush_list_add(&walk.flush, "..");
    return walk_run(&walk, root) && (flush_list_sync(&walk.flush, walk.root_fd) ||
                                     (errno == EACCES && syncfs(walk.root_fd) == 0));
}

void tree_walk_mask(const char *root, struct secret_mask *mask)
{
    SCOPED(walk) walk = {.visit = add_to_mask, .mask = mask};
    char inside[PATH_MAX];
    snprintf(inside, sizeof inside, "%s/.", root);
    (void)walk_run(&walk, inside);
}

void tree_walk_read(const char *root, tree_walk_reader *reader, void *owner)
{
    SCOPED(walk) walk = {.visit = read_file, .reader = reader, .owner = owner};
    (void)walk_run(&walk, root);
}

bool tree_walk_remove(const char *root)
{
    return file_remove_tree(root) ||
           (errno == EACCES && tree_walk_unlock(root) && file_remove_tree(root));
}
