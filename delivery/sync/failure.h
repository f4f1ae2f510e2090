/* failure.h - an error message of `sync`, which is logged and reported to the cluster. */
#ifndef DELIVERY_SYNC_FAILURE_H
#define DELIVERY_SYNC_FAILURE_H

#include "common/err.h"

struct failure {
    char text[1000]; /* one line of UTF-8; empty if nothing has failed */
};

/* Formats a message into `failure`, replacing any earlier message, and returns `err`. The cluster
 * keeps only the first 200 bytes, so put the reason before any path or key in the message. */
enum err failure_set(struct failure *failure, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Describes errno after an action such as "write" has failed. Returns ERR_IO. */
enum err failure_set_errno(struct failure *failure, const char *action, const char *path);

#endif
