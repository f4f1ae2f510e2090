/* s3_process.h - gets credentials from the credential_process of an AWS profile, without blocking.
 *
 * The program has a time limit and no terminal, and inherits no descriptor or signal setting. Its
 * standard error is discarded. If the host program ignores SIGCHLD or reaps all of its children,
 * the exit status is lost, and the output alone decides. */
#ifndef CLIENT_C_CHECKPOINT_S3_PROCESS_H
#define CLIENT_C_CHECKPOINT_S3_PROCESS_H

#include "client/c/checkpoint/s3_process_text.h"
#include "common/err.h"

#include <sys/types.h>

enum { S3_OUTPUT_MAX = 32768 };

struct s3_process {
    pid_t pid; /* 0: no program is running, and the descriptors are closed */
    int pidfd, pipe[2];
    uint64_t deadline_ms;
    char output[S3_OUTPUT_MAX + 1];
    size_t size;
    struct s3_process_keys keys; /* zero them to force another run */
    char failure[160];
};

/* Puts credentials into `settings`, which borrows them. It runs settings->command unless the
 * previous credentials last for five more minutes; if that fails, they are used until they expire.
 * Returns ERR_BUSY if the program is still running after at most wait_ms, and ERR_DENIED if there
 * are no credentials; see `failure`. */
MUST_USE enum err s3_process_step(struct s3_process *process, struct s3_settings *settings,
                                  uint32_t wait_ms);

/* Kills a program that is still running, and its children. */
void s3_process_close(struct s3_process *process);

#endif
