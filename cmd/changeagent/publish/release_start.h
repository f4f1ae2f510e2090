/* release_start.h - what publish and rollback do about staged releases: begin one, or abort the one
 * that is open.
 *
 * Functions that return int return EXIT_OK, or the exit code of what they have reported. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_START_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_START_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/source/source_tree.h"
#include "delivery/format/release_plan.h"

/* Deletes a claim that no open release needs, because it would keep machines from becoming ready.
 * Call it before the prefix is read: it moves the id of `target`. */
int release_start_remove_claim(struct publication *target);

/* Releases the changes of the target in stages, or resumes the release of the same tree, and prints
 * the result. `draft` has the flags, and the fingerprint of the prefix at the target's id. If there
 * is nothing to write, it aborts an open release, and sets `*is_needless`. */
int release_start_run(struct prefix_command *command, const struct source_tree *tree,
                      const struct release_plan *draft, bool *is_needless);

/* Aborts an open release of the prefix, unless the client lacks the permission. */
int release_start_supersede(const struct publication *target, const char *command);

#endif
