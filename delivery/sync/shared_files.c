#include "delivery/sync/shared_files.h"

#include "delivery/sync/private_group.h"
#include "delivery/sync/sorted_walk.h"
#include "delivery/sync/tree_walk.h"
#include "common/text.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = MiB(1), COPIED_BYTES_MAX = MiB(64), SPARE_SHARE = 10 };

/* Returns how many bytes of disk space the copies may use: a small fraction of the free space. */
static uint64_t find_budget(const struct sorted_walk *walk)
{
    struct statvfs disk;
    if (fstatvfs(walk->root_fd, &disk) != 0)
        return 0;
    uint64_t blocks = disk.f_files > 0 ? min_u64(disk.f_bavail, disk.f_favail) : disk.f_bavail;
    return min_u64(blocks * disk.f_frsize / SPARE_SHARE, COPIED_BYTES_MAX);
}

static bool copy_from(const struct sorted_walk *walk, int from_fd)
{
    const struct timespec times[] = {walk->info.st_atim, walk->info.st_mtim};
    ssize_t size;
    if (unlinkat(walk->root_fd, walk->name, 0) != 0)
        return false;
    mode_t mode = private_group_public_mode(&walk->info);
    int fd = openat(walk->root_fd, walk->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    mode & ACCESSPERMS);
    if (fd < 0)
        return false;
    while ((size = sendfile(fd, from_fd, NULL, FILE_BYTES_MAX)) > 0)
        continue;
    bool is_copied = size == 0 && futimens(fd, times) == 0;
    return close(fd) == 0 && is_copied;
}

static bool separate(const struct sorted_walk *walk)
{
    int fd = openat(walk->root_fd, walk->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return false;
    bool is_copied = copy_from(walk, fd);
    close(fd);
    return is_copied;
}

bool shared_files_separate(const char *version)
{
    SCOPED(sorted_walk) walk = {0};
    char path[2 * PATH_MAX];
    bool has_copied = false;
    if (!sorted_walk_open(&walk, version))
        return false;
    for (uint64_t budget = find_budget(&walk); sorted_walk_next(&walk);) {
        uint64_t size = (uint64_t)walk.info.st_size, cost = size + KiB(4);
        if (!S_ISREG(walk.info.st_mode) || walk.info.st_nlink == 1 || size > FILE_BYTES_MAX ||
            cost > budget)
            continue;
        budget -= cost;
        bool is_private = private_group_public_mode(&walk.info) != walk.info.st_mode;
        if (!separate(&walk) ||
            (is_private && !private_group_share(path_join(path, sizeof path, version, walk.name))))
            return false;
        has_copied = true;
    }
    return !has_copied || tree_walk_sync(version);
}
