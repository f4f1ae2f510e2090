/* s3_access.h - decides which reads of a checkpoint are signed for S3, and for which region.
 *
 * A read is unsigned at first. After a 400, 401 or 403 it is repeated with a signature, but only
 * for a trusted server and never after a redirect. These limits are needed because the URL comes
 * from the cluster, and a signed request reveals the AWS key id and session token to the server.
 * Nothing here sends a request; see s3_curl.h. */
#ifndef CLIENT_C_CHECKPOINT_S3_ACCESS_H
#define CLIENT_C_CHECKPOINT_S3_ACCESS_H

#include "client/c/checkpoint/s3_reply.h"

enum { S3_URL_MAX = 8192, S3_TOKEN_MAX = 8192, S3_COMMAND_MAX = 4096 };

/* The strings are borrowed, and NULL if they are not set. */
struct s3_settings {
    const char *key_id, *secret, *token;
    const char *command;           /* credential_process; see s3_process.h */
    const char *endpoint, *region; /* AWS_ENDPOINT_URL and AWS_REGION */
    const char *s3_endpoint;       /* AWS_ENDPOINT_URL_S3 */
    /* The URL and the region of the checkpoint store. Only the checkpointer sets them. */
    const char *store, *store_region;
};

/* Reads the AWS_* environment variables. An empty variable is treated as unset. */
struct s3_settings s3_settings_from_environment(void);

/* Returns NULL if `settings` has usable credentials, or a credential_process command to get them.
 * Otherwise returns a message that says how to fix the credentials. */
const char *s3_check_credentials(const struct s3_settings *settings);

/* Returns true if the URL has the same scheme, host and port as `store`, `endpoint` or
 * `s3_endpoint` in the settings, or matches https://NAME.amazonaws.com. A URL with a user, a query
 * or a fragment is never trusted. */
bool s3_is_trusted(const struct s3_settings *settings, const char *url);

/* Copies a URL, and converts its path to the canonical encoding that S3 uses for signatures.
 * Returns false if the result does not fit into `capacity` bytes. */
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

/* Returns true if `reply` calls for another request, and updates `read` to describe that request. A
 * download takes at most four requests: unsigned, signed, signed for the region that the store asks
 * for, and unsigned to the target of a redirect. */
bool s3_read_retry(struct s3_read *read, const struct s3_settings *settings,
                   const struct s3_reply *reply);

#endif
