#include "supervisor/copy_check.h"

#include "common/log.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4200 };

/* Zeroed: there is no file, or its file system has no stable inode numbers. */
struct file_id {
    uint64_t inode, born_ns; /* 0 ns: this kernel does not report it for this file system */
};

struct inodes {
    struct file_id self, ballot;
};

/* File systems on which a file keeps its inode number. On others (FUSE, 9p) a mount can change
 * it. */
static bool has_stable_inodes(const char *path)
{
    static const uint32_t stable[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                      F2FS_SUPER_MAGIC, TMPFS_MAGIC,     NFS_SUPER_MAGIC,
                                      0x2fc12fc1 /* ZFS */};
    struct statfs info;
    if (statfs(path, &info) != 0)
        return false;
    for (size_t i = 0; i < sizeof stable / sizeof *stable; i++)
        if ((uint32_t)info.f_type == stable[i])
            return true;
    return false;
}

static struct file_id file_id_of(const char *data, const char *name)
{
    char path[PATH_BYTES_MAX];
    struct statx found;
    struct file_id file_id = {0};
    path_join(path, sizeof path, data, name);
    if (!has_stable_inodes(path) ||
        statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_INO | STATX_BTIME, &found) != 0)
        return file_id;
    file_id.inode = found.stx_ino;
    if ((found.stx_mask & STATX_BTIME) != 0)
        file_id.born_ns = (uint64_t)found.stx_btime.tv_sec * 1000000000u + found.stx_btime.tv_nsec;
    return file_id;
}

static struct inodes current_inodes(const char *data)
{
    return (struct inodes){file_id_of(data, "identity/place"), file_id_of(data, "ballot.db")};
}

/* False: there is no record, or a crash left an incomplete one. */
static bool read_record(const char *data, struct inodes *inodes)
{
    char path[PATH_BYTES_MAX];
    FILE *file = fopen(path_join(path, sizeof path, data, "identity/place"), "re");
    if (file == NULL)
        return false;
    int count =
        fscanf(file, "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " end", &inodes->self.inode,
               &inodes->self.born_ns, &inodes->ballot.inode, &inodes->ballot.born_ns);
    fclose(file);
    return count == 4;
}

static bool is_different(const struct file_id *recorded, const struct file_id *found)
{
    bool both_born = recorded->born_ns != 0 && found->born_ns != 0;
    return recorded->inode != 0 &&
           (recorded->inode != found->inode || (both_born && recorded->born_ns != found->born_ns));
}

/* Storage compares this file with the ballot. If it cannot be read, a new incarnation begins. */
static enum err invalidate_incarnation(const char *data)
{
    char path[PATH_BYTES_MAX];
    int fd = open(path_join(path, sizeof path, data, "identity/incarnation"),
                  O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool done = fd >= 0 && ftruncate(fd, 0) == 0 && fsync(fd) == 0;
    if (!done)
        log_error("witness_not_voided", kv_text("path", path), kv_text("reason", strerror(errno)));
    if (fd >= 0)
        close(fd);
    return done ? ERR_NONE : ERR_SYSTEM;
}

enum err copy_check(const char *data)
{
    struct inodes recorded = {0}, found = current_inodes(data);
    bool copied = read_record(data, &recorded) && is_different(&recorded.self, &found.self);
    /* Storage itself detects a missing ballot. */
    bool replaced = found.ballot.inode != 0 && is_different(&recorded.ballot, &found.ballot);
    if (!copied && !replaced)
        return ERR_NONE;
    log_warn("directory_copied", kv_text("data", data),
             kv_text("what", copied ? "identity" : "ballot"),
             kv_text("advice", "the directory was copied, restored or moved to another disk: the "
                               "node does not vote until the cluster admits it again"));
    return invalidate_incarnation(data);
}

static bool write_record(int fd, const struct inodes *inodes)
{
    char line[128];
    int size = snprintf(line, sizeof line, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " end\n",
                        inodes->self.inode, inodes->self.born_ns, inodes->ballot.inode,
                        inodes->ballot.born_ns);
    return pwrite(fd, line, (size_t)size, 0) == size && ftruncate(fd, size) == 0 && fsync(fd) == 0;
}

void copy_check_record(const char *data)
{
    char path[PATH_BYTES_MAX];
    struct inodes recorded = {0}, found;
    int fd = open(path_join(path, sizeof path, data, "identity/place"),
                  O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    found = current_inodes(data);
    bool same = read_record(data, &recorded) && memcmp(&recorded, &found, sizeof recorded) == 0;
    if (fd < 0 || (!same && !write_record(fd, &found)))
        log_warn("place_not_noted", kv_text("path", path), kv_text("reason", strerror(errno)));
    if (fd >= 0)
        close(fd);
}
