/* s3_reply.h - an unsuccessful HTTP reply from a store, and the error that S3 reports in it.
 *
 * Only Code, Message and Region are read from the body. The rest is ignored, because it can echo
 * the request, including the secret session token. */
#ifndef CLIENT_C_CHECKPOINT_S3_REPLY_H
#define CLIENT_C_CHECKPOINT_S3_REPLY_H

#include "common/bytes.h"

enum { S3_BODY_MAX = 4096, S3_REGION_MAX = 64 };

struct s3_reply {
    long status;          /* the HTTP status, or 0 if none was received */
    bool was_redirected;  /* the reply comes from the target of a redirect */
    const char *location; /* target of a redirect that was not followed, or NULL; borrowed */
    char body[S3_BODY_MAX + 1];
    size_t size;
};

/* Appends `data` to the body. Returns false if the buffer overflows, in which case the caller can
 * stop receiving the reply. */
bool s3_reply_append(struct s3_reply *reply, struct span data);

/* Returns true for the statuses 401 and 403. */
bool s3_reply_is_denial(const struct s3_reply *reply);

/* Returns true if an unsigned request that got this reply might succeed with a signature. This
 * holds for the statuses 401 and 403, and also for 400, because some stores report a missing
 * signature with 400. */
bool s3_reply_may_need_signature(const struct s3_reply *reply);

/* Copies the Region element of the error body. Returns false if it is missing or invalid. */
bool s3_reply_region(const struct s3_reply *reply, char region[S3_REGION_MAX]);

/* Formats the HTTP status, the S3 error and `advice` as one line of printable ASCII. `advice` may
 * be NULL. */
void s3_reply_describe(const struct s3_reply *reply, const char *advice, char *text,
                       size_t capacity);

#endif
