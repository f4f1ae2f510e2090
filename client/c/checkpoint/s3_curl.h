/* s3_curl.h - the options of libcurl for a request to a store, which may be signed for S3.
 *
 * The checkpointer is linked with libcurl and the client library loads it at run time, so the
 * caller passes in pointers to libcurl's functions. Each request needs a handle that is new or was
 * reset. */
#ifndef CLIENT_C_CHECKPOINT_S3_CURL_H
#define CLIENT_C_CHECKPOINT_S3_CURL_H

#include "client/c/checkpoint/s3_signature.h"
#include "common/curl_protocols.h"

/* This struct must not be moved or freed until the request has finished, because libcurl borrows
 * the headers. */
struct s3_curl {
    CURL *easy;
    CURLcode (*setopt)(CURL *easy, CURLoption option, ...);
    CURLcode (*getinfo)(CURL *easy, CURLINFO info, ...);
    /* The HTTP method, used only to compute the signature. The caller must set the libcurl options
     * that select the same method. */
    const char *method;
    struct s3_signature signature;
    struct curl_slist headers[S3_HEADERS_MAX];
};

/* Prepares a request that does not follow redirects. If `region` is not NULL, the request is signed
 * for that region, and `settings` must have valid AWS credentials. Returns false if libcurl rejects
 * an option. */
bool s3_curl_prepare(struct s3_curl *curl, const struct s3_settings *settings, const char *url,
                     const char *region);

/* Prepares the next HTTP request of the download `read`. Only an unsigned request follows
 * redirects. */
bool s3_curl_prepare_read(struct s3_curl *curl, const struct s3_settings *settings,
                          const struct s3_read *read);

/* Fills in the status and the redirect information of `reply`, but not its body. `reply->location`
 * is borrowed until the libcurl handle is used again. */
void s3_curl_inspect(const struct s3_curl *curl, struct s3_reply *reply);

#endif
