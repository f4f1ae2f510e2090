/* publish.h - the state of the `publish` command, which publish_base.c and publish_plan.c share. */
#ifndef CMD_CHANGEAGENT_PUBLISH_PUBLISH_H
#define CMD_CHANGEAGENT_PUBLISH_PUBLISH_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "cmd/changeagent/publish/release_flags.h"
#include "cmd/changeagent/verbs.h"
#include "common/progress.h"
#include "delivery/diff/private_history.h"
#include "delivery/source/large_files.h"
#include "delivery/source/renewal_check.h"

struct publish {
    const struct args *args;
    const struct publish_args *flags;
    const char *prefix;
    struct source_options options;
    struct publication target;
    struct prefix_command command;
    /* The flags for --wait-for. Without --wait-for, --wait and --expect apply only to a staged
     * release, and are cleared here. */
    struct rollout_args rollout;
    /* The draft plan of a staged release: its flags, and a fingerprint of the existing keys. */
    struct release_plan release;
    /* The log position given by --base. `base.history` is 0 unless the value was a cursor. */
    struct cursor base;
    uint64_t base_ns;       /* the value of --base if it is a time, or 0 */
    bool is_base_forgotten; /* the cluster no longer knows all deletions after `base` */
    uint64_t new_count;     /* the number of files that have no key yet */
    struct source_tree tree;
    /* An iterator over the existing keys. Only its side `keys.from` is used. */
    struct differences keys;
    struct private_history private_history;
    /* The index of the first file in `tree` that prefetch_marks() has not processed. */
    size_t prefetched;
    struct string_table deleted_private; /* the SHA-256 of each private file that is deleted */
    /* True once look_ahead() has scanned the remaining keys to complete `deleted_private`. */
    bool has_looked_ahead;
    struct large_files large;
    struct bytes deletion_headers;
    struct bytes reported; /* the last name that report_remaining_key() has handled */
    uint64_t kept_count;   /* the number of existing keys that have no file, but are kept */
    uint64_t bad_count;
    size_t ttl_count; /* the number of keys with a TTL that files replace */
    struct renewal_check renewals;
    struct progress progress;
};

/* Returns true if a source file or a planned change has this key. The conflict check calls this
 * function so that it can ignore concurrent changes to lock keys that the publish does not
 * touch. */
static inline bool publish_needs_key(const void *owner, struct span key)
{
    const struct publish *publish = owner;
    return source_tree_has_key(&publish->tree, key) ||
           prefix_batch_has_key(&publish->target.batch, key);
}

/* ---- publish_base.c -------------------------------------------------------------------------- */

/* Reads the flag --base. Returns false after a usage message. */
bool publish_base_parse(struct publish *publish);

/* Rejects the publish if the prefix has changed since --base, if that is given. */
int publish_base_check(struct publish *publish);

/* Reports a change after --base, and returns the exit code. */
int publish_base_report_change(const struct publish *publish, uint64_t id, bool removes,
                               struct span key);

/* Rejects a publish that creates keys if the cluster no longer knows which keys were deleted after
 * --base. The publish could otherwise bring back a deleted key. Existing keys are safe to
 * overwrite, because the plan has checked that none was written after --base. */
int publish_base_check_deletions(const struct publish *publish);

/* ---- publish_plan.c -------------------------------------------------------------------------- */

/* Collects and shows the changes that make the prefix equal to the files. Returns the exit code. */
int publish_plan(struct publish *publish);

#endif
