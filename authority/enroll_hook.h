/* enroll_hook.h - runs the shell command of `enroll --evidence` or `authority serve --check`.
 *
 * Evidence is data with which a machine supports its request for a certificate: the --evidence
 * command prints it, and the --check command reads it on stdin. Both commands get the machine's
 * host name and public key in the environment variables CHANGEAGENT_HOST and
 * CHANGEAGENT_PUBLIC_KEY. Nothing from a request becomes part of the command's text. */
#ifndef AUTHORITY_ENROLL_HOOK_H
#define AUTHORITY_ENROLL_HOOK_H

#include "client/changeagent.h"
#include "authority/enroll_message.h"

#include <sys/types.h>

/* The caller sets the first three members. */
struct enroll_hook {
    const struct enroll_request *request;
    /* Receives the command's stdout. If NULL, the command's stdout is redirected to stderr. */
    struct bytes *output;
    uint64_t end_ms; /* the command is killed at this time */
    pid_t pid;
    int output_fd, start_error;
};

void enroll_hook_start(struct enroll_hook *hook, const char *command);

/* Waits for the command, and keeps the connections of `ca` alive meanwhile. A stop signal kills the
 * command. Returns NULL if the command succeeded, and otherwise a constant string with the
 * reason. */
const char *enroll_hook_finish(struct enroll_hook *hook, struct ca *ca);

#endif
