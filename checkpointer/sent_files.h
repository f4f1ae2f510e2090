/* sent_files.h - PURE: which files this program has put into the store, or has seen there, so that
 * none is left behind when it is no longer listed.
 *
 * The table is kept as text, one file a line: since when it is not listed (log time; 0: it is), and
 * its path below the store. Paths begin with the id of their cluster; those of other clusters are
 * left alone. */
#ifndef CHECKPOINTER_SENT_FILES_H
#define CHECKPOINTER_SENT_FILES_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/tables/checkpoint_list.h"

enum { SENT_FILES_MAX = 4096 };

struct sent_file {
    char path[CHECKPOINT_PATH_MAX];
    uint64_t unlisted_since; /* log time; 0: it is listed */
};

/* Zeroed is empty. */
struct sent_files {
    struct sent_file *at;
    uint32_t count;
    bool changed; /* since it was loaded or saved */
};

void sent_files_close(struct sent_files *files);

/* Adds a file before it is sent, or when others have sent it; or notes that it is still needed.
 * ERR_LIMIT: there are too many.
 */
MUST_USE enum err sent_files_add(struct sent_files *files, const char *path, uint64_t now);
void sent_files_remove(struct sent_files *files, const char *path);

/* Notes which files the cluster `prefix` lists now, under whatever URL. */
void sent_files_update(struct sent_files *files, const char *prefix, const char *const *listed,
                       uint32_t count, uint64_t now);

/* Lends the path of a file of this cluster that has not been listed for so long; NULL: none. */
const char *sent_files_expired(const struct sent_files *files, const char *prefix, uint64_t now,
                               uint64_t takeover_s);

void sent_files_save(struct sent_files *files, struct bytes *out);
/* ERR_CORRUPT: the text is not such a table; the lines before the mistake are loaded. */
MUST_USE enum err sent_files_load(struct sent_files *files, struct span text);

#endif
