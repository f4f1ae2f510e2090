#include "client/c/checkpoint/checkpoint_http.h"

#include "client/c/checkpoint/s3_curl.h"
#include "client/c/checkpoint/s3_process.h"
#include "client/c/checkpoint/s3_profile.h"
#include "client/c/checkpoint/shared_library.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { CONNECT_MS = 10000 };

#define POINTER_TO(name) __typeof__(&curl_##name)

struct curl {
    POINTER_TO(easy_init) easy_init;
    POINTER_TO(easy_setopt) easy_setopt;
    POINTER_TO(easy_getinfo) easy_getinfo;
    POINTER_TO(easy_reset) easy_reset;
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

#define AT(name) {"curl_" #name, offsetof(struct curl, name), NULL}
static const struct shared_function functions[] = {
    AT(easy_init),    AT(easy_setopt),     AT(easy_getinfo),        AT(easy_strerror),
    AT(easy_cleanup), AT(multi_init),      AT(multi_add_handle),    AT(multi_perform),
    AT(multi_poll),   AT(multi_info_read), AT(multi_remove_handle), AT(multi_cleanup),
    AT(easy_reset),
};

struct checkpoint_http {
    struct curl curl;
    CURLM *multi;
    CURL *easy;
    struct s3_settings settings;
    struct s3_profile profile;
    struct s3_process process;
    struct s3_read read;
    struct s3_curl request;
    struct s3_reply reply;
    uint64_t offset;
    uint64_t reply_offset; /* file offset at which the response starts, from Content-Range */
    checkpoint_http_sink *sink;
    void *owner;      /* passed to the sink */
    enum err failure; /* the sink's error, or ERR_GAP if the response starts at the wrong offset */
    char reason[CURL_ERROR_SIZE];
};

/* Called by libcurl for each header line, including those of redirects. The line is not
 * NUL-terminated. */
static size_t on_header(char *data, size_t one, size_t size, void *owner)
{
    struct checkpoint_http *http = owner;
    char line[64];
    snprintf(line, sizeof line, "%.*s", (int)min_u64(size, sizeof line - 1), data);
    if (strncmp(line, "HTTP/", strlen("HTTP/")) == 0)
        http->reply_offset = 0;
    else if (strncasecmp(line, "Content-Range:", strlen("Content-Range:")) == 0)
        http->reply_offset = strtoull(line + strcspn(line, "0123456789"), NULL, 10);
    return size;
}

/* Called by libcurl with body data. Returning anything other than `size` aborts the transfer. */
static size_t on_data(char *data, size_t one, size_t size, void *owner)
{
    struct checkpoint_http *http = owner;
    s3_curl_inspect(&http->request, &http->reply);
    if (http->reply.status / 100 != 2)
        return s3_reply_append(&http->reply, SPAN(data, size)) ? size : size + 1;
    http->failure = http->offset == 0 || http->reply_offset == http->offset
                        ? http->sink(http->owner, SPAN(data, size))
                        : ERR_GAP;
    return http->failure == ERR_NONE ? size : size + 1;
}

/* Sets the options of a request. Avoids CURLOPT_RESUME_FROM and CURLOPT_FAILONERROR, with which
 * libcurl would drop the body of an error response. */
static bool set_options(struct checkpoint_http *http)
{
    __typeof__(http->curl.easy_setopt) set = http->curl.easy_setopt;
    CURL *easy = http->easy;
    char range[32];
    snprintf(range, sizeof range, "%" PRIu64 "-", http->offset);
    return set(easy, ALLOW_PROTOCOLS, PROTOCOLS_WEB) == CURLE_OK &&
           set(easy, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           set(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS) == CURLE_OK &&
           set(easy, CURLOPT_RANGE, http->offset > 0 ? range : NULL) == CURLE_OK &&
           set(easy, CURLOPT_ERRORBUFFER, http->reason) == CURLE_OK &&
           set(easy, CURLOPT_HEADERFUNCTION, on_header) == CURLE_OK &&
           set(easy, CURLOPT_HEADERDATA, http) == CURLE_OK &&
           set(easy, CURLOPT_WRITEFUNCTION, on_data) == CURLE_OK &&
           set(easy, CURLOPT_WRITEDATA, http) == CURLE_OK &&
           s3_curl_prepare_read(&http->request, &http->settings, &http->read);
}

static enum err start_request(struct checkpoint_http *http)
{
    http->reply = (struct s3_reply){0};
    http->reason[0] = '\0';
    if (!set_options(http) || http->curl.multi_add_handle(http->multi, http->easy) != CURLM_OK)
        return ERR_NOMEM;
    return ERR_NONE;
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
    http->offset = offset;
    http->settings = s3_settings_from_environment();
    s3_read_begin(&http->read, url);
    http->easy = http->curl.easy_init();
    http->multi = http->curl.multi_init();
    http->request = (struct s3_curl){.easy = http->easy,
                                     .setopt = http->curl.easy_setopt,
                                     .getinfo = http->curl.easy_getinfo,
                                     .method = "GET"};
    return http->easy != NULL && http->multi != NULL ? start_request(http) : ERR_NOMEM;
}

static enum err result_of(struct checkpoint_http *http, CURLcode code)
{
    long status = http->reply.status;
    if (http->failure == ERR_GAP)
        snprintf(http->reason, sizeof http->reason, "the server cannot resume a download");
    if (http->failure != ERR_NONE)
        return http->failure;
    if (status >= 400 || (code == CURLE_OK && status / 100 != 2))
        s3_reply_describe(&http->reply, http->read.advice, http->reason, sizeof http->reason);
    else if (http->reason[0] == '\0')
        snprintf(http->reason, sizeof http->reason, "%s", http->curl.easy_strerror(code));
    if (status == 416)
        return ERR_GAP;
    if (status == 404 || status == 410)
        return ERR_NOT_FOUND;
    if (s3_reply_may_need_signature(&http->reply))
        return ERR_DENIED;
    return code == CURLE_OK && status / 100 == 2 ? ERR_NONE : ERR_UNREACHABLE;
}

static enum err on_finished(struct checkpoint_http *http, CURLcode code)
{
    s3_curl_inspect(&http->request, &http->reply);
    if (s3_reply_may_need_signature(&http->reply))
        s3_profile_load(&http->profile, &http->settings);
    if (!s3_read_retry(&http->read, &http->settings, &http->reply))
        return result_of(http, code);
    (void)http->curl.multi_remove_handle(http->multi, http->easy);
    http->curl.easy_reset(http->easy);
    if (!checkpoint_http_awaits_keys(http))
        TRY(start_request(http));
    return ERR_BUSY;
}

static enum err await_keys(struct checkpoint_http *http, uint32_t wait_ms)
{
    enum err err = s3_process_step(&http->process, &http->settings, wait_ms);
    if (err == ERR_DENIED)
        snprintf(http->reason, sizeof http->reason, "%s", http->process.failure);
    TRY(err);
    TRY(start_request(http));
    return ERR_BUSY;
}

enum err checkpoint_http_step(struct checkpoint_http *http, uint32_t wait_ms)
{
    int running = 0, left;
    if (checkpoint_http_awaits_keys(http))
        return await_keys(http, wait_ms);
    if (http->curl.multi_perform(http->multi, &running) != CURLM_OK)
        return ERR_NOMEM;
    if (running > 0 && wait_ms > 0) {
        (void)http->curl.multi_poll(http->multi, NULL, 0, (int)wait_ms, NULL);
        if (http->curl.multi_perform(http->multi, &running) != CURLM_OK)
            return ERR_NOMEM;
    }
    const CURLMsg *message = http->curl.multi_info_read(http->multi, &left);
    return message != NULL ? on_finished(http, message->data.result) : ERR_BUSY;
}

bool checkpoint_http_awaits_keys(const struct checkpoint_http *http)
{
    return http->read.region[0] != '\0' && http->settings.key_id == NULL;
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
    s3_process_close(&http->process);
    free(http);
}
