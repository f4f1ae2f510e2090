/* rollout_wait.h - waits until consumers have applied a given change. It is used by the `rollout`
 * command and by --wait-for. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H

#include "cmd/changeagent/args.h"

#include <stdio.h>

struct rollout_wait {
    const char *writer; /* the name of the command that wrote the change, or NULL */
    uint64_t change;
    const char *pattern; /* selects consumers by name; NULL selects all consumers */
    /* Only consumers that watch this prefix are counted. If `prefix` is NULL, all consumers are
     * counted, and a warning is printed if any consumer's prefix excludes the changed key. */
    const char *prefix;
    /* Comma-separated patterns of client names, or NULL. If the cluster has rejected the reports of
     * a matching client, the rollout ignores those rejections. */
    const char *ignored_clients;
    uint64_t wait_s; /* how long to wait; if 0, the consumers are checked only once */
    uint64_t expected, seen_within_s;
    /* For rollback --undo, the log timestamp of the publish that is being undone; otherwise 0. */
    uint64_t undone_ns;
};

/* Fills in `wait` from the command-line flags. Returns false after reporting an invalid flag. */
bool rollout_wait_read_flags(struct rollout_wait *wait, const struct args *args,
                             const struct rollout_args *flags);

/* Polls the consumers until the result is final or `wait_s` has passed. Prints the last result on
 * `file`, and advice on stderr if the rollout is not complete. Returns the exit code for that
 * result, or for an error that it has reported. */
int rollout_wait_run(const struct rollout_wait *wait, struct ca *ca, FILE *file,
                     enum output output);

#endif
