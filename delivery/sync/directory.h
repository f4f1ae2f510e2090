/* directory.h - brings a synced directory to the state of the local copy: build or render, check,
 * switch and reload. When to do that, and when to retry, is decided in sync_loop.h. */
#ifndef DELIVERY_SYNC_DIRECTORY_H
#define DELIVERY_SYNC_DIRECTORY_H

#include "delivery/sync/hook.h"
#include "delivery/sync/new_connection.h"
#include "delivery/sync/version_manifest.h"
#include "delivery/sync/version_tree.h"
#include "delivery/sync/version_set.h"

struct directory {
    const struct state_dir *state;
    struct file_modes modes;
    struct hook render, check, reload, health;
    struct new_connection connection;
    bool allow_empty, check_at_dir;
    uint64_t keep_s;             /* how long a replaced version stays */
    struct source_list ignored;  /* changes to these files are not edits */
    struct hook_poll poll;       /* for the commands */
    struct keepalive *keepalive; /* is active during the work on the disk */
    int ignored_stops;           /* for the reload of a revert before the process exits */
    struct version live;         /* as of the last call */
    uint64_t switches;           /* counts the changes of `live` */
    struct edits edits;          /* of `live`, as of the last update or comparison */
    uint64_t verified_ns;    /* wall time at which all its files were known to equal their keys */
    struct version prepared; /* for a trial; no path if the live version has the same files */
};

/* Switches to a new version if the copy, which is at change `id`, differs from the live one.
 * Returns ERR_CONFIG if the keys cannot go live, so that a retry is pointless; ERR_REJECTED if a
 * command has failed; ERR_ABORTED
 * after a stop signal; or another error, which may be temporary. */
MUST_USE enum err directory_update(struct directory *directory, struct local_copy *copy,
                                   uint64_t id, struct failure *failure);

/* Like directory_update, but stops after the check. It must be followed by directory_try or by
 * version_set_discard, also after an error. */
MUST_USE enum err directory_prepare(struct directory *directory, struct local_copy *copy,
                                    uint64_t id, struct failure *failure);

/* Switches to the prepared version, and keeps the live one as the good one. It must be followed by
 * directory_revert or version_set_drop_good, also after an error. */
MUST_USE enum err directory_try(struct directory *directory, struct failure *failure);

/* Switches back to the good version, if there is one. Returns ERR_IO. */
MUST_USE enum err directory_revert(struct directory *directory, struct failure *failure);

/* Returns false if another program has removed or replaced the link or the live version. */
bool directory_is_intact(const struct directory *directory);

/* Sets `edits`. */
void directory_find_edits(struct directory *directory);

/* Returns true if there is a reload command, and it has not succeeded for the live version. */
bool directory_needs_reload(const struct directory *directory);

/* Both return the errors of hook_run. */
MUST_USE enum err directory_reload(struct directory *directory, struct failure *failure);
MUST_USE enum err directory_check_health(struct directory *directory, struct hook_poll poll,
                                         struct failure *failure);

#endif
