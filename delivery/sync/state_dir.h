/* state_dir.h - the directory in which `sync` keeps its own files.
 *
 * If the synced directory or SQLite file is PARENT/NAME, the state directory is PARENT/.NAME.sync.
 * It contains the file `lock`, which keeps a second `sync` from using it, and `tmp/`, which is
 * emptied at each start. */
#ifndef DELIVERY_SYNC_STATE_DIR_H
#define DELIVERY_SYNC_STATE_DIR_H

#include "delivery/sync/failure.h"

#include <limits.h>
#include <sys/types.h>

/* It is safe to close a zeroed struct. All paths are absolute. */
struct state_dir {
    char parent[PATH_MAX], target[PATH_MAX], path[PATH_MAX], temporary[PATH_MAX];
    const char *name; /* the last component of `path` */
    mode_t mode;      /* 0 if the directory exists and should keep its permissions */
    /* The permission bits that new files can have, as limited by any default ACL. */
    mode_t allowed;
    int lock_fd;
    bool is_locked;
    /* True if the state directory holds the versions of a synced directory. The group given with
     * --private-group must then be able to enter the state directory. */
    bool has_versions;
};

/* Computes the paths in `state` from `target`, the synced directory or file, without writing to
 * disk. Returns ERR_CONFIG or ERR_IO on failure. */
MUST_USE enum err state_dir_locate(struct state_dir *state, const char *target,
                                   struct failure *failure);

/* Creates the directory with its `mode` if necessary, and locks it. This function may be called
 * again if state_dir_is_intact returns false. Returns ERR_LOCKED if another process has the lock,
 * ERR_DENIED if the directory belongs to another user, or ERR_IO. */
MUST_USE enum err state_dir_open(struct state_dir *state, struct failure *failure);
void state_dir_close(struct state_dir *state);

/* Returns false if the directory is not open, or if it or its lock file was removed. */
bool state_dir_is_intact(const struct state_dir *state);

#endif
