/* release_flags.h - the flags of a staged release, and the policy that supplies them by default.
 *
 * The policy of the prefix web/ is the key .release/web//policy: a JSON object with the values of
 * the flags as they were given. Functions that return int return EXIT_OK, or an exit code after
 * reporting an error. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/format/release_plan.h"

/* Performs the checks on the flags of publish that need no cluster. Copies the flags that apply to
 * --wait-for into `rollout`. */
int release_flags_check(const struct args *args, struct rollout_args *rollout);

/* Returns true if --stages is absent but other flags need stages, so the prefix must have a
 * policy. */
bool release_flags_need_policy(const struct publish_args *flags);

/* Stores the flags of publish, or else the policy of the opened target, in a zeroed plan. Its
 * `stages` remain empty if the change is not staged. */
int release_flags_resolve(const struct prefix_command *command, struct release_plan *plan);

/* Checks the planned change against the policies of shorter and longer prefixes that the client may
 * read. If the change touches keys under such a policy, an unstaged change is rejected, and a
 * staged change causes a warning. */
int release_flags_check_others(const struct prefix_command *command, bool has_stages);

/* Runs `release policy`, which shows, replaces or removes the policy of the prefix. */
int release_flags_run_policy(const struct prefix_command *command);

#endif
