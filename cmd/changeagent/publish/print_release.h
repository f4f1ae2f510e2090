/* print_release.h - prints the result of a staged release. */
#ifndef CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H
#define CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "cmd/changeagent/publish/release_notes.h"
#include "delivery/release/release.h"

enum { RELEASE_DURATION_SIZE = 64 };

/* What this publisher has seen of the machines. Zeroed is nothing. */
struct release_findings {
    bool has_printed_id;           /* of the release, on stdout */
    struct release_notes machines; /* that have not passed */
    struct release_notes reverts;  /* after the abort of its own release */
    uint64_t tried, untried;       /* known machines, at its promotion */
    bool has_refusal;              /* a machine has answered that it is not ready */
    bool has_unhealthy;            /* and the reason is its health command */
};

/* Prints how the release of `plan` has ended, and returns the exit code. After a promotion, the
 * target is at its last change. With RELEASE_OUTCOME_OTHER, `plan` is the other release. `findings`
 * may be NULL. */
int print_release_result(const struct prefix_command *command, enum release_outcome outcome,
                         const struct release_plan *plan, const struct release_findings *findings);

/* Writes and returns a duration as a flag takes it, such as 1h5m. */
const char *print_release_duration(uint64_t seconds, char text[RELEASE_DURATION_SIZE]);

#endif
