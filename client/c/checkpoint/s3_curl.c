#include "client/c/checkpoint/s3_curl.h"

#include "common/clock.h"

#include <stdlib.h>
#include <unistd.h>

enum { REDIRECTS_MAX = 5 };

/* Uses the CA file named by an environment variable, if it is readable. This must be done
 * explicitly, because libcurl itself ignores SSL_CERT_FILE, although the curl command and Python
 * respect it. */
static bool set_authorities(const struct s3_curl *curl, const char *variable)
{
    const char *file = secure_getenv(variable);
    return file == NULL || access(file, R_OK) != 0 ||
           curl->setopt(curl->easy, CURLOPT_CAINFO, file) == CURLE_OK;
}

static bool sign(struct s3_curl *curl, const struct s3_settings *settings, const char *url,
                 const char *region)
{
    char encoded[S3_URL_MAX];
    const struct s3_request request = {curl->method, encoded, region,
                                       (time_t)(clock_wall_ns(NULL) / 1000000000)};
    if (!s3_encode_url(url, encoded, sizeof encoded) ||
        !s3_signature_create(settings, &request, &curl->signature))
        return false;
    struct curl_slist *list = NULL;
    for (uint32_t i = curl->signature.count; i-- > 0; list = &curl->headers[i])
        curl->headers[i] = (struct curl_slist){.data = curl->signature.headers[i], .next = list};
    return curl->setopt(curl->easy, CURLOPT_URL, encoded) == CURLE_OK &&
           curl->setopt(curl->easy, CURLOPT_HTTPHEADER, list) == CURLE_OK;
}

bool s3_curl_prepare(struct s3_curl *curl, const struct s3_settings *settings, const char *url,
                     const char *region)
{
    return set_authorities(curl, "SSL_CERT_FILE") &&
           (!s3_is_trusted(settings, url) || set_authorities(curl, "AWS_CA_BUNDLE")) &&
           (region != NULL ? sign(curl, settings, url, region)
                           : curl->setopt(curl->easy, CURLOPT_URL, url) == CURLE_OK);
}

bool s3_curl_prepare_read(struct s3_curl *curl, const struct s3_settings *settings,
                          const struct s3_read *read)
{
    if (read->region[0] != '\0')
        return s3_curl_prepare(curl, settings, read->url, read->region);
    /* An unsigned request that follows a signed request goes to the target of a redirect. Allow
     * only web protocols, so that the redirect cannot lead to a local file. */
    if (read->signed_count > 0 &&
        curl->setopt(curl->easy, ALLOW_PROTOCOLS, PROTOCOLS_WEB) != CURLE_OK)
        return false;
    return s3_curl_prepare(curl, settings, read->url, NULL) &&
           (read->signed_count == 0 || set_authorities(curl, "AWS_CA_BUNDLE")) &&
           curl->setopt(curl->easy, ALLOW_REDIRECTS_TO, PROTOCOLS_WEB) == CURLE_OK &&
           curl->setopt(curl->easy, CURLOPT_FOLLOWLOCATION, 1L) == CURLE_OK &&
           curl->setopt(curl->easy, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX) == CURLE_OK;
}

void s3_curl_inspect(const struct s3_curl *curl, struct s3_reply *reply)
{
    long redirects = 0;
    (void)curl->getinfo(curl->easy, CURLINFO_RESPONSE_CODE, &reply->status);
    (void)curl->getinfo(curl->easy, CURLINFO_REDIRECT_COUNT, &redirects);
    (void)curl->getinfo(curl->easy, CURLINFO_REDIRECT_URL, &reply->location);
    reply->was_redirected = redirects > 0;
}
