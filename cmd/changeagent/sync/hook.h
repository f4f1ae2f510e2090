/* hook.h - runs the command of --check or --reload.
 *
 * The command runs through `sh -c` in its own process group, with /dev/null as its input. Its
 * output is copied to stderr. Nothing from the cluster becomes part of the command's text. */
#ifndef CMD_CHANGEAGENT_SYNC_HOOK_H
#define CMD_CHANGEAGENT_SYNC_HOOK_H

#include "client/changeagent.h"
#include "cmd/changeagent/sync/failure.h"

#include <sys/types.h>

struct hook {
    const char *name;    /* "check" or "reload" */
    const char *command; /* NULL if none was given */
    uint64_t timeout_s;
    mode_t umask;
    struct ca *ca; /* its connections are kept alive while the command runs */
};

/* Runs the command with CHANGEAGENT_DIR and CHANGEAGENT_ID. Returns ERR_REJECTED if it fails or
 * times out, with the start of its output in `failure`; ERR_SYSTEM if it cannot be started; or
 * ERR_ABORTED if it was interrupted by a stop signal. */
MUST_USE enum err hook_run(const struct hook *hook, const char *directory, uint64_t id,
                           struct failure *failure);

#endif
