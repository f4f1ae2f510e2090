/* disk_space.h - free disk space (S8): enough, low or full. A ballast file is deleted to gain space
 * on a full disk. A quota that is used up (disk_io.h) is a full disk as well.
 *
 * What follows is decided elsewhere: consensus refuses client writes while space is low and steps
 * down when the disk is full. */
#ifndef STORAGE_FILE_DISK_SPACE_H
#define STORAGE_FILE_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* Kept free: a WAL has yet to be copied into its database file, and a restart has to open all
 * files of the node. Below it, nothing starts that can wait. */
enum { DISK_SPACE_MARGIN_BYTES = 20 << 20 };

/* A trim leaves this much free when it moves values, so that keys can still be deleted. */
enum { DISK_SPACE_RESERVE_BYTES = 2 * DISK_SPACE_MARGIN_BYTES };

enum disk_space_state { DISK_SPACE_ENOUGH, DISK_SPACE_LOW, DISK_SPACE_FULL };

struct disk_space {
    char *directory, *ballast, *trial; /* the last one is a file to try a quota */
    uint64_t low_bytes, ballast_bytes;
    uint64_t free_bytes;
    uint64_t wanted_bytes; /* the free space needed by a write refused since the last check */
    enum disk_space_state state;
    bool has_ballast;
    uint64_t quota_tried_ms;
};

struct disk_usage {
    uint64_t free_bytes, total_bytes;
};

/* Measures the file system of `path`. Both numbers are 0 if that fails. */
struct disk_usage disk_space_usage(const char *path);

/* Returns the size of the file PATH + SUFFIX, or 0 if there is none. */
uint64_t disk_space_of_file(const char *path, const char *suffix);

/* True if so many bytes are free on the disk of `path`. For work that can as well start later. */
bool disk_space_is_free(const char *path, uint64_t bytes);

/* Deletes the ballast if the disk is full, so that recovery has space. The caller holds the lock of
 * the directory (S11) and has no file in it open. */
void disk_space_drop_ballast(const char *data_dir);

/* Measures, and creates the ballast if there is space for it. */
void disk_space_open(struct disk_space *space, const char *data_dir, uint64_t low_bytes,
                     uint64_t ballast_bytes);
void disk_space_close(struct disk_space *space);

/* Measures again and returns the state. Creates the ballast again once there is space for it. */
enum disk_space_state disk_space_check(struct disk_space *space);

/* True if `bytes` more can be written now. If they do not fit, the disk counts as full and the
 * ballast is deleted first. False: do not start. */
bool disk_space_admits(struct disk_space *space, uint64_t bytes);

#endif
