/* rollout_wait.h - waits until consumers have a change, for rollout and for publish --wait-for. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H

#include "cmd/changeagent/args.h"

#include <stdio.h>

struct rollout_wait {
    const char *writer; /* the command that has written the change; may be NULL */
    uint64_t change;
    const char *pattern; /* NULL: all consumers */
    /* Count only the consumers of this prefix; if NULL, count all, and warn about unaffected
     * ones. */
    const char *prefix;
    /* Patterns for the clients whose rejected reports are ignored, or NULL. */
    const char *ignored_clients;
    uint64_t wait_s; /* how long to wait; 0 checks only once */
    uint64_t expected, seen_within_s;
    uint64_t undone_ns; /* with rollback --undo: the log time of the publish that is undone */
};

/* Sets the members for which flags are given. Returns false after reporting an invalid flag. */
bool rollout_wait_read_flags(struct rollout_wait *wait, const struct args *args,
                             const struct rollout_args *flags);

/* Polls the consumers until the result is final or `wait_s` has passed. Prints the last result on
 * `file`, and advice on stderr if the rollout is not complete. Returns the exit code for that
 * result, or for an error that it has reported. */
int rollout_wait_run(const struct rollout_wait *wait, struct ca *ca, FILE *file,
                     enum output output);

#endif
