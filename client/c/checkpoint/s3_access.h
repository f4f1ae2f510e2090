/* s3_access.h - decides which reads of a checkpoint are signed for S3, and for which region.
 *
 * A read is unsigned at first. After a 400, 401 or 403 it is repeated with a signature, but only
 * for a trusted server and never after a redirect: the URL comes from the cluster, and a signed
 * request reveals the key id and the session token. Nothing here sends a request; see s3_curl.h. */
#ifndef CLIENT_C_CHECKPOINT_S3_ACCESS_H
#define CLIENT_C_CHECKPOINT_S3_ACCESS_H

#include "client/c/checkpoint/s3_reply.h"

enum { S3_URL_MAX = 8192, S3_TOKEN_MAX = 8192, S3_COMMAND_MAX = 4096 };

/* The strings are borrowed, and NULL if they are not set. */
struct s3_settings {
    const char *key_id, *secret, *token;
    const char *command;              /* credential_process; see s3_process.h */
    const char *endpoint, *region;    /* AWS_ENDPOINT_URL and AWS_REGION */
    const char *s3_endpoint;          /* AWS_ENDPOINT_URL_S3 */
    const char *store, *store_region; /* only a checkpointer has these */
};

/* Reads the AWS_* variables. An empty one counts as not set. */
struct s3_settings s3_settings_from_environment(void);

/* Returns NULL if the credentials can be used or a command provides them, and otherwise advice on
 * how to fix them. */
const char *s3_check_credentials(const struct s3_settings *settings);

/* Returns true if the URL has the scheme, host and port of the store or an endpoint, or matches
 * https://NAME.amazonaws.com. A URL with a user, a query or a fragment is never trusted. */
bool s3_is_trusted(const struct s3_settings *settings, const char *url);

/* Copies a URL with its path in the canonical encoding over which S3 computes the signature.
 * Returns false if it does not fit. */
bool s3_encode_url(const char *url, char *encoded, size_t capacity);

/* The state of one download, which may take several HTTP requests. It describes the next request to
 * send. */
struct s3_read {
    char url[S3_URL_MAX];
    char region[S3_REGION_MAX]; /* the signing region; empty if the request is not signed */
    uint32_t signed_count;
    const char *advice; /* why a denied read is not retried with a signature, or NULL */
};

void s3_read_begin(struct s3_read *read, const char *url);

/* Returns true if the read continues with another request, which `read` then describes. There are
 * at most four: unsigned, signed, signed for the region that the store asks for, and unsigned to
 * the target of a redirect. */
bool s3_read_retry(struct s3_read *read, const struct s3_settings *settings,
                   const struct s3_reply *reply);

#endif
