/* rollout_wait.h - waits until consumers have a change, for rollout and for publish --wait-for. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_WAIT_H

#include "cmd/changeagent/args.h"

#include <stdio.h>

struct rollout_wait {
    const char *writer; /* the command that has written the change; may be NULL */
    uint64_t change;
    const char *pattern; /* NULL: all consumers */
    const char *prefix;  /* only consumers that follow it count; NULL: all, with a warning */
    const char *ignored_clients; /* a pattern for those whose rejections do not count, or NULL */
    uint64_t wait_s;             /* 0: ask once */
    uint64_t expected, seen_within_s;
    uint64_t undone_ns; /* with rollback --undo: the log time of that publish */
};

/* Sets the members for which flags are given. Returns false after reporting an invalid flag. */
bool rollout_wait_read_flags(struct rollout_wait *wait, const struct args *args,
                             const struct rollout_args *flags);

/* Asks until the result is final or the time is over, and prints the last result on `file`, and
 * then the next step on stderr. Returns the exit code of that result, or of an error that is
 * reported. */
int rollout_wait_run(const struct rollout_wait *wait, struct ca *ca, FILE *file,
                     enum output output);

#endif
