/* rollout_wait.h - waits until consumers have applied a given change. It is used by the `rollout`
 * command and by --wait-for. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H

#include "cmd/changeagent/args.h"

#include <stdio.h>

struct rollout_wait {
    const char *writer; /* the command that has written the change; may be NULL */
    uint64_t change;
    const char *pattern; /* NULL: all consumers */
    /* Only consumers of this prefix are counted. If it is NULL, all consumers are counted, with a
     * warning if the change is outside the prefix of some of them. */
    const char *prefix;
    /* Comma-separated patterns of client names, or NULL. If the cluster has rejected the reports of
     * a matching client, the rollout ignores those rejections. */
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
