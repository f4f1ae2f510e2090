/* release_flags.h - the flags of a staged release, and the policy that supplies them by default.
 *
 * The policy of the prefix web/ is the key .release/web//policy: a JSON object with the values of
 * the flags as they were given. Functions that return int return EXIT_OK, or an exit code after
 * reporting an error. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/format/release_plan.h"

/* Validates the release flags of `publish` as far as possible without contacting the cluster.
 * Copies the flags that apply to --wait-for into `rollout`. */
int release_flags_check(const struct args *args, struct rollout_args *rollout);

/* Returns true if a flag that requires stages, such as --bake, is given without --stages. The
 * stages must then come from the policy of the prefix. */
bool release_flags_need_policy(const struct publish_args *flags);

/* Fills the zeroed `plan` from the flags of publish. Without --stages or --no-stages, the prefix's
 * policy supplies the flags that were not given. `command` must be open. `plan->stages` remains
 * empty if the publish is not staged. */
int release_flags_resolve(const struct prefix_command *command, struct release_plan *plan);

/* Checks the publish against the policies of other prefixes that contain the target prefix or lie
 * under it. Policies that the client may not read are skipped. A publish without stages is rejected
 * if it changes a key that one of these policies covers. A staged publish only causes a warning. */
int release_flags_check_others(const struct prefix_command *command, bool has_stages);

/* Runs `release policy`, which shows, replaces or removes the policy of the prefix. */
int release_flags_run_policy(const struct prefix_command *command);

#endif
