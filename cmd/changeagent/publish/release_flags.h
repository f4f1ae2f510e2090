/* release_flags.h - the flags of a staged release, and the policy that supplies them by default.
 *
 * The policy of the prefix web/ is the key .release/web//policy: a JSON object with the values of
 * the flags as they were given. Functions that return int return EXIT_OK, or the exit code of what
 * they have reported. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_FLAGS_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/format/release_plan.h"

/* Checks the flags of publish as far as that needs no cluster. `rollout` gets those that apply to
 * --wait-for. */
int release_flags_check(const struct args *args, struct rollout_args *rollout);

/* Returns true if the flags are valid only if the prefix has a policy. */
bool release_flags_need_policy(const struct publish_args *flags);

/* Stores the flags of publish, or else the policy of the opened target, in a zeroed plan. Its
 * `stages` remain empty if the change is not staged. */
int release_flags_resolve(const struct prefix_command *command, struct release_plan *plan);

/* The action `release policy`: shows, replaces or removes it. */
int release_flags_run_policy(const struct prefix_command *command);

#endif
