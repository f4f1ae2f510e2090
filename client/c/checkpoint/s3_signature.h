/* s3_signature.h - the headers that sign a request to S3 (AWS Signature Version 4).
 *
 * libcurl can sign requests too, but S3 rejects the signatures of its older versions. The body is
 * not signed, because it would have to be read twice. Instead, the checkpointer verifies each
 * upload by reading the file back. */
#ifndef CLIENT_C_CHECKPOINT_S3_SIGNATURE_H
#define CLIENT_C_CHECKPOINT_S3_SIGNATURE_H

#include "client/c/checkpoint/s3_access.h"

#include <time.h>

enum { S3_HEADERS_MAX = 5 };

struct s3_request {
    const char *method;
    const char *url; /* from s3_encode_url */
    const char *region;
    time_t time;
};

struct s3_signature {
    char *headers[S3_HEADERS_MAX]; /* each is `NAME: VALUE`, and points into `text` */
    uint32_t count;
    char text[2 * S3_TOKEN_MAX + 1024];
};

/* Creates the headers for a request. The settings must have valid AWS credentials. Returns false if
 * the URL has no scheme, or the headers are too long. */
bool s3_signature_create(const struct s3_settings *settings, const struct s3_request *request,
                         struct s3_signature *signature);

#endif
