#include "client/c/checkpoint/s3_access.h"

#include "common/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define AWS_DOMAIN   ".amazonaws.com"

/* ---- settings -------------------------------------------------------------------------------- */

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && *value != '\0' ? value : NULL;
}

struct s3_settings s3_settings_from_environment(void)
{
    const char *region = variable("AWS_REGION");
    return (struct s3_settings){
        .key_id = variable("AWS_ACCESS_KEY_ID"),
        .secret = variable("AWS_SECRET_ACCESS_KEY"),
        .token = variable("AWS_SESSION_TOKEN"),
        .endpoint = variable("AWS_ENDPOINT_URL"),
        .s3_endpoint = variable("AWS_ENDPOINT_URL_S3"),
        .region = region != NULL ? region : variable("AWS_DEFAULT_REGION"),
    };
}

static bool fits_in_header(const char *value)
{
    size_t size = 0;
    while (value[size] >= ' ' && value[size] <= '~')
        size++;
    return value[size] == '\0' && size <= S3_TOKEN_MAX;
}

const char *s3_check_credentials(const struct s3_settings *settings)
{
    if (settings->key_id == NULL && settings->command != NULL)
        return NULL;
    if (settings->key_id == NULL || settings->secret == NULL)
        return "a private bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the "
               "environment, or a profile with keys in ~/.aws/credentials or credential_process";
    if (!fits_in_header(settings->key_id) ||
        (settings->token != NULL && !fits_in_header(settings->token)))
        return "AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must each be one line of at most 8192 "
               "ASCII characters";
    return NULL;
}

/* ---- URLs ------------------------------------------------------------------------------------ */

struct origin {
    bool is_https;
    char host[256]; /* in lowercase */
    uint64_t port;
};

static size_t host_size(const char *host)
{
    if (*host != '[')
        return strspn(host, ALPHANUMERIC "._-");
    size_t size = 1 + strspn(host + 1, "0123456789abcdefABCDEF:.");
    return host[size] == ']' ? size + 1 : 0;
}

/* Parses the scheme, host and port of a URL. Accepts only the form http(s)://HOST[:PORT][/PATH], so
 * that no other URL parser can find a different host in the same URL. */
static bool parse_origin(const char *url, struct origin *origin)
{
    if (url == NULL || strpbrk(url, "?#") != NULL)
        return false;
    origin->is_https = strncasecmp(url, "https://", strlen("https://")) == 0;
    if (!origin->is_https && strncasecmp(url, "http://", strlen("http://")) != 0)
        return false;
    const char *host = strchr(url, '/') + 2;
    size_t size = host_size(host), end = strcspn(host, "/");
    if (size == 0 || !span_to_string(origin->host, sizeof origin->host, SPAN(host, size)))
        return false;
    for (char *at = origin->host; *at != '\0'; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    origin->port = origin->is_https ? 443 : 80;
    return size == end ||
           (host[size] == ':' && parse_u64(SPAN(host + size + 1, end - size - 1), &origin->port));
}

static bool is_origin_of(const struct origin *origin, const char *url)
{
    struct origin other;
    return parse_origin(url, &other) && other.is_https == origin->is_https &&
           other.port == origin->port && strcmp(other.host, origin->host) == 0;
}

static bool is_aws(const struct origin *origin)
{
    size_t size = strlen(origin->host), suffix = strlen(AWS_DOMAIN);
    return origin->is_https && origin->port == 443 && size > suffix &&
           strcmp(origin->host + size - suffix, AWS_DOMAIN) == 0;
}

bool s3_is_trusted(const struct s3_settings *settings, const char *url)
{
    struct origin origin;
    return parse_origin(url, &origin) &&
           (is_origin_of(&origin, settings->store) || is_origin_of(&origin, settings->endpoint) ||
            is_origin_of(&origin, settings->s3_endpoint) || is_aws(&origin));
}

bool s3_encode_url(const char *url, char *encoded, size_t capacity)
{
    const char *host = strstr(url, "://");
    const char *path = host != NULL ? strchrnul(host + 3, '/') : url;
    size_t size = (size_t)snprintf(encoded, capacity, "%.*s", (int)(path - url), url);
    for (; *path != '\0' && size < capacity; path++) {
        uint8_t byte = (uint8_t)*path;
        if (byte == '%' && path[1] != '\0' && hex_decode(SPAN(path + 1, 2), &byte, 1))
            path += 2;
        else
            byte = (uint8_t)*path;
        bool is_plain = byte != 0 && strchr(ALPHANUMERIC "/-._~", byte) != NULL;
        size += (size_t)snprintf(encoded + size, capacity - size, is_plain ? "%c" : "%%%02X", byte);
    }
    return size < capacity;
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* Returns the region in an AWS host name, or NULL. The region is the last label before the domain,
 * as in s3.eu-north-1 and s3-eu-west-1. */
static const char *region_in_host(struct origin *origin)
{
    if (!is_aws(origin))
        return NULL;
    origin->host[strlen(origin->host) - strlen(AWS_DOMAIN)] = '\0';
    const char *dot = strrchr(origin->host, '.');
    const char *label = dot != NULL ? dot + 1 : origin->host;
    if (string_starts_with(label, "s3-"))
        label += strlen("s3-");
    return strchr(label, '-') != strrchr(label, '-') ? label : NULL;
}

static void choose_region(struct s3_read *read, const struct s3_settings *settings)
{
    struct origin origin = {0};
    const char *region = NULL;
    if (parse_origin(read->url, &origin) && is_origin_of(&origin, settings->store))
        region = settings->store_region;
    if (region == NULL)
        region = region_in_host(&origin);
    if (region == NULL)
        region = settings->region != NULL ? settings->region : "us-east-1";
    span_to_string(read->region, sizeof read->region, SPAN_TEXT(region));
}

static const char *why_not_signed(const struct s3_read *read, const struct s3_settings *settings,
                                  const struct s3_reply *reply)
{
    if (reply->was_redirected || read->signed_count > 0)
        return "requests are not signed after a redirect";
    const char *advice = s3_check_credentials(settings);
    if (advice == NULL && !s3_is_trusted(settings, read->url))
        return "the request was not signed, because AWS_ENDPOINT_URL does not name this server";
    return advice;
}

static bool retry_unsigned(struct s3_read *read, const struct s3_settings *settings,
                           const struct s3_reply *reply)
{
    if (!s3_reply_may_need_signature(reply))
        return false;
    read->advice = why_not_signed(read, settings, reply);
    if (read->advice != NULL)
        return false;
    choose_region(read, settings);
    if (strspn(read->region, ALPHANUMERIC "._-") != strlen(read->region)) {
        read->region[0] = '\0';
        read->advice = "AWS_REGION or AWS_DEFAULT_REGION must be the name of a region, without "
                       "whitespace";
        return false;
    }
    read->signed_count++;
    return true;
}

static bool follow_redirect(struct s3_read *read, const char *location)
{
    read->region[0] = '\0';
    return span_to_string(read->url, sizeof read->url, SPAN_TEXT(location));
}

static bool retry_signed(struct s3_read *read, const struct s3_reply *reply)
{
    char region[S3_REGION_MAX];
    if (reply->location != NULL)
        return follow_redirect(read, reply->location);
    if (reply->status != 400 || read->signed_count > 1 || !s3_reply_region(reply, region) ||
        strcmp(region, read->region) == 0)
        return false;
    memcpy(read->region, region, sizeof region);
    read->signed_count++;
    return true;
}

void s3_read_begin(struct s3_read *read, const char *url)
{
    *read = (struct s3_read){0};
    span_to_string(read->url, sizeof read->url, SPAN_TEXT(url));
}

bool s3_read_retry(struct s3_read *read, const struct s3_settings *settings,
                   const struct s3_reply *reply)
{
    return read->region[0] != '\0' ? retry_signed(read, reply)
                                   : retry_unsigned(read, settings, reply);
}
