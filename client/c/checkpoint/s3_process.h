/* s3_process.h - gets credentials from the credential_process of an AWS profile, without blocking.
 *
 * The command runs as a child process with a time limit and without a terminal. It inherits no file
 * descriptors or signal settings. Its standard error is discarded. If the application that uses
 * this library ignores SIGCHLD or reaps all of its children, the exit status is lost. In that case,
 * the command counts as successful if its output is valid. */
#ifndef CLIENT_C_CHECKPOINT_S3_PROCESS_H
#define CLIENT_C_CHECKPOINT_S3_PROCESS_H

#include "client/c/checkpoint/s3_process_text.h"
#include "common/err.h"

#include <sys/types.h>

enum { S3_OUTPUT_MAX = 32768 };

struct s3_process {
    pid_t pid; /* 0 if the command is not running, in which case the descriptors are closed */
    int pidfd, pipe[2];
    uint64_t deadline_ms;
    char output[S3_OUTPUT_MAX + 1];
    size_t size;
    /* The cached credentials. Zero this member to make the next step run the command again. */
    struct s3_process_keys keys;
    char failure[160];
};

/* Points the credentials in `settings` at the cached credentials in `process`. First runs
 * settings->command to refresh the cache, unless the cached credentials are valid for at least five
 * more minutes. If the command fails, the cached credentials are used until they expire.
 *
 * Waits up to wait_ms, and returns ERR_BUSY if the command is still running. Returns ERR_DENIED,
 * with the reason in `failure`, if there are no valid credentials. */
MUST_USE enum err s3_process_step(struct s3_process *process, struct s3_settings *settings,
                                  uint32_t wait_ms);

/* If the command is still running, kills it and its children. */
void s3_process_close(struct s3_process *process);

#endif
