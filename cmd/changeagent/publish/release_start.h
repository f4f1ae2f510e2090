/* release_start.h - starts a staged release, or aborts the open release, on behalf of publish and
 * rollback.
 *
 * Functions that return int return EXIT_OK, or an exit code after reporting an error. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_START_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_START_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/source/source_tree.h"
#include "delivery/format/release_plan.h"

/* If no release is open, deletes a leftover claim: a marker key with which a writer reserved the
 * prefix before changing any key (see prefix_marker.h). A claim would keep machines from becoming
 * ready for a release. The deletion advances `target->id`, so call this function before reading the
 * prefix. */
int release_start_remove_claim(struct publication *target);

/* Starts a staged release of the changes in `command->target`, or resumes an existing release of
 * the same files, and prints the result. `draft` holds the release flags and the fingerprint of the
 * prefix's keys as of `command->target->id`. If there is nothing to write, aborts any open release
 * and sets `*is_needless`. */
int release_start_run(struct prefix_command *command, const struct source_tree *tree,
                      const struct release_plan *draft, bool *is_needless);

/* Aborts the open release of the prefix, if there is one. If the client is not permitted to do so,
 * does nothing and returns EXIT_OK. */
int release_start_supersede(const struct publication *target, const char *command);

/* Copies the target's prefix to `prefix`, and appends a slash if it does not end in one (rollback
 * accepts such prefixes). Returns false if the prefix is too long to have releases. */
bool release_start_prefix(const struct publication *target, char prefix[RELEASE_PREFIX_MAX + 2]);

#endif
