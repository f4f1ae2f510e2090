#include "client/c/checkpoint/checkpoint_http.h"

#include "client/c/checkpoint/shared_library.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>

enum { CONNECT_MS = 10000, REDIRECTS_MAX = 5 };

#define POINTER_TO(name) __typeof__(&curl_##name)

struct curl {
    POINTER_TO(easy_init) easy_init;
    POINTER_TO(easy_setopt) easy_setopt;
    POINTER_TO(easy_getinfo) easy_getinfo;
    POINTER_TO(easy_strerror) easy_strerror;
    POINTER_TO(easy_cleanup) easy_cleanup;
    POINTER_TO(multi_init) multi_init;
    POINTER_TO(multi_add_handle) multi_add_handle;
    POINTER_TO(multi_perform) multi_perform;
    POINTER_TO(multi_poll) multi_poll;
    POINTER_TO(multi_info_read) multi_info_read;
    POINTER_TO(multi_remove_handle) multi_remove_handle;
    POINTER_TO(multi_cleanup) multi_cleanup;
};

#define AT(name)                                   \
    {                                              \
        "curl_" #name, offsetof(struct curl, name) \
    }
static const struct shared_function functions[] = {
    AT(easy_init),    AT(easy_setopt),     AT(easy_getinfo),        AT(easy_strerror),
    AT(easy_cleanup), AT(multi_init),      AT(multi_add_handle),    AT(multi_perform),
    AT(multi_poll),   AT(multi_info_read), AT(multi_remove_handle), AT(multi_cleanup),
};

struct checkpoint_http {
    struct curl curl;
    CURLM *multi;
    CURL *easy;
    checkpoint_http_sink *sink;
    void *owner;      /* of the sink */
    enum err failure; /* of the sink */
    char reason[CURL_ERROR_SIZE];
};

/* Called by libcurl. To return another size ends the transfer. */
static size_t on_data(char *data, size_t one, size_t size, void *owner)
{
    struct checkpoint_http *http = owner;
    http->failure = http->sink(http->owner, SPAN(data, size));
    return http->failure == ERR_NONE ? size : size + 1;
}

static bool set_options(struct checkpoint_http *http, const char *url, uint64_t offset)
{
    __typeof__(http->curl.easy_setopt) set = http->curl.easy_setopt;
    CURL *easy = http->easy;
    return set(easy, CURLOPT_URL, url) == CURLE_OK &&
           set(easy, CURLOPT_PROTOCOLS_STR, "http,https") == CURLE_OK &&
           set(easy, CURLOPT_REDIR_PROTOCOLS_STR, "http,https") == CURLE_OK &&
           set(easy, CURLOPT_FOLLOWLOCATION, 1L) == CURLE_OK &&
           set(easy, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX) == CURLE_OK &&
           set(easy, CURLOPT_FAILONERROR, 1L) == CURLE_OK &&
           set(easy, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           set(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS) == CURLE_OK &&
           set(easy, CURLOPT_RESUME_FROM_LARGE, (curl_off_t)offset) == CURLE_OK &&
           set(easy, CURLOPT_ERRORBUFFER, http->reason) == CURLE_OK &&
           set(easy, CURLOPT_WRITEFUNCTION, on_data) == CURLE_OK &&
           set(easy, CURLOPT_WRITEDATA, http) == CURLE_OK;
}

enum err checkpoint_http_open(struct checkpoint_http **gives, const char *url, uint64_t offset,
                              checkpoint_http_sink *sink, void *owner)
{
    struct checkpoint_http *http = *gives = calloc(1, sizeof *http);
    if (http == NULL)
        return ERR_NOMEM;
    TRY(shared_library_load("libcurl.so.4", functions, COUNT_OF(functions), &http->curl));
    http->sink = sink;
    http->owner = owner;
    http->easy = http->curl.easy_init();
    http->multi = http->curl.multi_init();
    if (http->easy == NULL || http->multi == NULL || !set_options(http, url, offset) ||
        http->curl.multi_add_handle(http->multi, http->easy) != CURLM_OK)
        return ERR_NOMEM;
    return ERR_NONE;
}

static enum err result_of(struct checkpoint_http *http, CURLcode code)
{
    long status = 0;
    if (http->failure != ERR_NONE)
        return http->failure;
    if (http->reason[0] == '\0')
        snprintf(http->reason, sizeof http->reason, "%s", http->curl.easy_strerror(code));
    (void)http->curl.easy_getinfo(http->easy, CURLINFO_RESPONSE_CODE, &status);
    if (code == CURLE_RANGE_ERROR || status == 416)
        return ERR_GAP;
    if (status == 404 || status == 410)
        return ERR_NOT_FOUND;
    return code == CURLE_OK ? ERR_NONE : ERR_UNREACHABLE;
}

enum err checkpoint_http_step(struct checkpoint_http *http, uint32_t wait_ms)
{
    int running = 0, left;
    if (http->curl.multi_perform(http->multi, &running) != CURLM_OK)
        return ERR_NOMEM;
    if (running > 0 && wait_ms > 0) {
        (void)http->curl.multi_poll(http->multi, NULL, 0, (int)wait_ms, NULL);
        if (http->curl.multi_perform(http->multi, &running) != CURLM_OK)
            return ERR_NOMEM;
    }
    const CURLMsg *message = http->curl.multi_info_read(http->multi, &left);
    return message != NULL ? result_of(http, message->data.result) : ERR_BUSY;
}

const char *checkpoint_http_reason(const struct checkpoint_http *http)
{
    return http->reason;
}

void checkpoint_http_close(struct checkpoint_http *http)
{
    if (http == NULL)
        return;
    if (http->multi != NULL && http->easy != NULL)
        (void)http->curl.multi_remove_handle(http->multi, http->easy);
    if (http->easy != NULL)
        http->curl.easy_cleanup(http->easy);
    if (http->multi != NULL)
        (void)http->curl.multi_cleanup(http->multi);
    free(http);
}
