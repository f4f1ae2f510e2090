#include "client/c/checkpoint/s3_signature.h"

#include "common/hash.h"
#include "common/text.h"

#include <sodium.h>
#include <stdio.h>
#include <strings.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define PAYLOAD   "UNSIGNED-PAYLOAD"
#define NAMES     "host;x-amz-content-sha256;x-amz-date"

enum { HEX_SIZE = 2 * HASH_SIZE + 1 };

/* Adds a header, and returns false if it does not fit. Spaces around the value are trimmed before
 * signing, because the server ignores them. */
static bool add_header(struct s3_signature *signature, const char *name, struct span value)
{
    char *last = signature->count > 0 ? signature->headers[signature->count - 1] : NULL;
    char *start = last != NULL ? last + strlen(last) + 1 : signature->text;
    size_t capacity = sizeof signature->text - (size_t)(start - signature->text);
    while (value.size > 0 && value.data[0] == ' ')
        value = SPAN(value.data + 1, value.size - 1);
    while (value.size > 0 && value.data[value.size - 1] == ' ')
        value.size--;
    signature->headers[signature->count++] = start;
    return (size_t)snprintf(start, capacity, "%s: %.*s", name, (int)value.size, value.data) <
           capacity;
}

/* Returns the value of the Host header: the URL's authority without the user and without a default
 * port. */
static struct span host_of(const char *url, const char *authority, const char *path)
{
    const char *port = strncasecmp(url, "https:", strlen("https:")) == 0 ? ":443" : ":80";
    const char *at_sign = memrchr(authority, '@', (size_t)(path - authority));
    const char *host = at_sign != NULL ? at_sign + 1 : authority;
    size_t size = (size_t)(path - host);
    bool is_default = size > strlen(port) && string_starts_with(path - strlen(port), port);
    return SPAN(host, is_default ? size - strlen(port) : size);
}

static void add_line(struct sha256_state *state, const char *line)
{
    sha256_add(state, SPAN_TEXT(line));
    sha256_add(state, SPAN_TEXT("\n"));
}

static void hash_request(const struct s3_signature *signature, const char *method, const char *path,
                         const char *names, char hex[HEX_SIZE])
{
    struct sha256_state state;
    uint8_t hash[HASH_SIZE];
    sha256_begin(&state);
    add_line(&state, method);
    add_line(&state, *path != '\0' ? path : "/");
    add_line(&state, ""); /* the query string is empty */
    for (uint32_t i = 0; i < signature->count; i++) {
        const char *header = signature->headers[i], *space = strchr(header, ' ');
        sha256_add(&state, SPAN(header, (size_t)(space - header)));
        add_line(&state, space + 1);
    }
    add_line(&state, "");
    add_line(&state, names);
    sha256_add(&state, SPAN_TEXT(PAYLOAD));
    sha256_end(&state, hash);
    hex_encode(hash, sizeof hash, hex);
}

/* Computes the signature as a chain of HMACs over `parts`. The first HMAC key is derived from
 * `secret`, and each result is the key for the next part. */
static bool sign_parts(const char *secret, const char *const *parts, size_t count,
                       char hex[HEX_SIZE])
{
    uint8_t key[S3_TOKEN_MAX + 8];
    size_t size = (size_t)snprintf((char *)key, sizeof key, "AWS4%s", secret);
    if (size >= sizeof key)
        return false;
    for (size_t i = 0; i < count; i++, size = HASH_SIZE) {
        crypto_auth_hmacsha256_state state;
        crypto_auth_hmacsha256_init(&state, key, size);
        crypto_auth_hmacsha256_update(&state, (const uint8_t *)parts[i], strlen(parts[i]));
        crypto_auth_hmacsha256_final(&state, key);
    }
    hex_encode(key, HASH_SIZE, hex);
    return true;
}

/* Signs the headers that were added so far. */
static bool add_authorization(struct s3_signature *signature, const struct s3_settings *settings,
                              const struct s3_request *request, const char *path, const char *date)
{
    const char *names = settings->token != NULL ? NAMES ";x-amz-security-token" : NAMES;
    char day[9], hex[HEX_SIZE], scope[S3_REGION_MAX + 32], text[S3_TOKEN_MAX + 512];
    span_to_string(day, sizeof day, SPAN(date, sizeof day - 1));
    snprintf(scope, sizeof scope, "%s/%s/s3/aws4_request", day, request->region);
    hash_request(signature, request->method, path, names, hex);
    snprintf(text, sizeof text, ALGORITHM "\n%s\n%s\n%s", date, scope, hex);
    const char *const parts[] = {day, request->region, "s3", "aws4_request", text};
    if (!sign_parts(settings->secret, parts, COUNT_OF(parts), hex))
        return false;
    snprintf(text, sizeof text, ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
             settings->key_id, scope, names, hex);
    return add_header(signature, "Authorization", SPAN_TEXT(text));
}

/* The signed headers are added in lowercase and in sorted order, because hash_request() hashes them
 * in the order and spelling in which they were added. */
bool s3_signature_create(const struct s3_settings *settings, const struct s3_request *request,
                         struct s3_signature *signature)
{
    char date[sizeof "20000101T000000Z"];
    struct tm utc;
    const char *authority = strstr(request->url, "://");
    if (authority == NULL || gmtime_r(&request->time, &utc) == NULL ||
        strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", &utc) == 0)
        return false;
    authority += strlen("://");
    const char *path = strchrnul(authority, '/');
    signature->count = 0;
    return add_header(signature, "host", host_of(request->url, authority, path)) &&
           add_header(signature, "x-amz-content-sha256", SPAN_TEXT(PAYLOAD)) &&
           add_header(signature, "x-amz-date", SPAN_TEXT(date)) &&
           (settings->token == NULL ||
            add_header(signature, "x-amz-security-token", SPAN_TEXT(settings->token))) &&
           add_authorization(signature, settings, request, path, date);
}
