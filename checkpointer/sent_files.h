/* sent_files.h - PURE: tracks the files that this program has put into the store or has seen there,
 * so that they can be deleted when they are no longer in the cluster's list of checkpoints.
 *
 * The table is saved as text, with one line per file. A line holds `unlisted_since` and the file's
 * path relative to the store. Paths begin with the cluster id; files of other clusters are left
 * alone. */
#ifndef CHECKPOINTER_SENT_FILES_H
#define CHECKPOINTER_SENT_FILES_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/tables/checkpoint_list.h"

enum { SENT_FILES_MAX = 4096 };

struct sent_file {
    char path[CHECKPOINT_PATH_MAX];
    /* The cluster's time (ca_log_time) since which the file has been absent from the list of
     * checkpoints, or 0 while the file is in the list. */
    uint64_t unlisted_since;
};

/* A zeroed struct is an empty table. */
struct sent_files {
    struct sent_file *at;
    uint32_t count;
    bool changed; /* the table was modified since it was last loaded or saved */
};

void sent_files_close(struct sent_files *files);

/* Adds a file that is about to be uploaded, or that another checkpointer has uploaded. If the file
 * is already known but unlisted, restarts its expiry time. Returns ERR_LIMIT if the table is
 * full. */
MUST_USE enum err sent_files_add(struct sent_files *files, const char *path, uint64_t now);
void sent_files_remove(struct sent_files *files, const char *path);

/* Marks each file whose path starts with the cluster's `prefix` as listed if its path is in
 * `listed`, and as unlisted otherwise. Only paths are compared, not the URLs of the stores. */
void sent_files_update(struct sent_files *files, const char *prefix, const char *const *listed,
                       uint32_t count, uint64_t now);

/* Returns the path of a file of this cluster that has been unlisted for at least `takeover_s`, or
 * NULL if there is none. The path is borrowed from the table. */
const char *sent_files_expired(const struct sent_files *files, const char *prefix, uint64_t now,
                               uint64_t takeover_s);

void sent_files_save(const struct sent_files *files, struct bytes *out);
/* Loads a saved table. Returns ERR_CORRUPT at the first invalid line; the lines before it stay
 * loaded. */
MUST_USE enum err sent_files_load(struct sent_files *files, struct span text);

#endif
