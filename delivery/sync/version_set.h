/* version_set.h - the versions of a synced directory on disk, and the switch between them.
 *
 * DIR is the synced directory, and STATE is its state directory (state_dir.h). The candidate is a
 * new version that is not live yet. During a trial (trial.h), a version is live provisionally, and
 * may be reverted.
 *
 *   DIR                       symbolic link to the live version, relative to the parent of DIR
 *   STATE/versions/V/         a version; V is ID-FILES-RANDOM, so a name is never used twice
 *   STATE/versions/V.reload   exists until a reload command has succeeded for V
 *   STATE/versions/V.files    the manifest of V; see version_manifest.h
 *   STATE/versions/V.source   the digest of the keys that V was built from; see state_digest.h
 *   STATE/next                link to the candidate; renaming it to DIR is the switch
 *   STATE/good                during a trial: link to the version to go back to
 *   STATE/times               see file_times.h
 *
 * These files are created before the switch, so nothing has to be recorded after it, and `sync` can
 * recover from a crash at any point. The time at which a version was replaced is stored as its
 * modification time. Setting that time needs no disk space, so old versions can be removed even on
 * a full disk. */
#ifndef DELIVERY_SYNC_VERSION_SET_H
#define DELIVERY_SYNC_VERSION_SET_H

#include "delivery/format/state_digest.h"
#include "delivery/sync/state_dir.h"
#include "delivery/sync/touched_names.h"

#include <stdint.h>

struct version {
    char path[PATH_MAX]; /* empty if there is no such version */
    uint64_t id, files;
    /* These come from the .reload and .source files; see version_set_read_records. */
    bool needs_reload, has_source;
    struct state_digest source;
};

/* Reads which version is live. Returns ERR_DENIED if DIR was not created by `sync`, or ERR_IO. The
 * state directory need not be open. */
MUST_USE enum err version_set_read_live(const struct state_dir *state, struct version *live,
                                        struct failure *failure);

/* Chooses the path of a new version from `candidate->id` and `candidate->files`, and stores it in
 * `candidate->path`, where the caller then builds the version. This call must be followed by a
 * switch or by version_set_discard. Returns ERR_IO on failure. */
MUST_USE enum err version_set_begin(const struct state_dir *state, struct version *candidate,
                                    struct failure *failure);

/* Creates the missing DIR as a link to a placeholder version that does not exist on disk, so that
 * private_view_enter can mount the candidate there. version_set_discard removes the link again.
 * Returns ERR_IO on failure. */
MUST_USE enum err version_set_link_placeholder(const struct state_dir *state,
                                               struct version *placeholder,
                                               struct failure *failure);

/* Makes the candidate live, durably. Returns ERR_DENIED or ERR_IO on failure; after ERR_IO, the
 * switch may still have happened. `touched` may be NULL. */
MUST_USE enum err version_set_switch(const struct state_dir *state,
                                     const struct touched_names *touched, struct failure *failure);

/* Removes the candidate if there is one, including one left by a process that has crashed. */
void version_set_discard(const struct state_dir *state);

/* Points `good` at the live version, durably. Everything that a revert needs is created here, so
 * that the revert works even on a full disk. Returns ERR_IO on failure. */
MUST_USE enum err version_set_mark_good(const struct state_dir *state, const struct version *live,
                                        struct failure *failure);
bool version_set_has_good(const struct state_dir *state);

/* Both functions durably remove the link `good`, if it exists. version_set_revert also makes the
 * good version live. They return ERR_IO on failure. */
MUST_USE enum err version_set_drop_good(const struct state_dir *state, struct failure *failure);
MUST_USE enum err version_set_revert(const struct state_dir *state, struct failure *failure);

void version_set_read_records(struct version *version);

/* These functions remove the version's .reload file and write its .source file, respectively. Both
 * update `version` in memory even if the change on disk fails. */
void version_set_mark_reloaded(struct version *version);
void version_set_write_source(struct version *version, const struct state_digest *source);

/* Removes the versions that were replaced more than `keep_s` ago, except the target of the link
 * `good`. Returns the milliseconds until this function should be called again. */
uint64_t version_set_prune(const struct state_dir *state, uint64_t keep_s);

#endif
