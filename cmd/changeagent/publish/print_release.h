/* print_release.h - prints the progress, the result and the status of a staged release. */
#ifndef CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H
#define CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "common/progress.h"
#include "delivery/release/release.h"

/* Draws how many machines have answered, if stderr is a terminal. */
void print_release_progress(struct progress *progress, const struct release_plan *plan,
                            const struct release *answers);

/* Says on stderr how many machines have answered a call that takes long. */
void print_release_call(const struct release_plan *plan, const struct release *answers);

/* Says on stderr that `next` was written. If it follows this publisher's plan `previous`, the
 * machines that have not passed that one are named first. */
void print_release_step(const struct release_plan *previous, const struct release_plan *next,
                        const struct release *answers);

/* Prints how the release of `plan` has ended, and returns the exit code. After a promotion,
 * `target` is at its last change. With RELEASE_IS_OTHER, `plan` is the other release. */
int print_release_result(const struct prefix_plan *target, enum release_outcome outcome,
                         const struct release_plan *plan);

void print_release_status(const struct release *release, enum output output);

#endif
