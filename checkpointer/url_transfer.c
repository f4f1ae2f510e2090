#include "checkpointer/url_transfer.h"

#include "client/c/checkpoint/s3_curl.h"
#include "client/c/checkpoint/s3_profile.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

enum { CONNECT_S = 20, SILENT_S = 60, PROCESS_WAIT_MS = 100 };

struct request {
    url_transfer_sink *call;
    void *owner;
    bool full; /* the sink has asked to stop */
    struct s3_settings settings;
    struct s3_profile profile;
    struct s3_curl curl;
    struct s3_reply reply;
    CURLcode code;
};

enum err url_transfer_open(struct url_transfer *transfer, const char *s3_region)
{
    *transfer = (struct url_transfer){.s3_region = s3_region, .silent_s = SILENT_S};
    if (curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
        transfer->curl = curl_easy_init();
    return transfer->curl != NULL ? ERR_NONE : ERR_NOMEM;
}

void url_transfer_close(struct url_transfer *transfer)
{
    if (transfer->curl != NULL)
        curl_easy_cleanup(transfer->curl);
    transfer->curl = NULL;
}

/* Status 0 counts as success, because a local file has no HTTP status. */
static bool is_success(const struct s3_reply *reply)
{
    return reply->status == 0 || reply->status / 100 == 2;
}

static size_t on_body(char *data, size_t size, size_t count, void *owner)
{
    struct request *request = owner;
    struct span bytes = SPAN(data, size * count);
    s3_curl_inspect(&request->curl, &request->reply);
    if (!is_success(&request->reply))
        return s3_reply_append(&request->reply, bytes) ? bytes.size : 0;
    request->full = request->call != NULL && !request->call(request->owner, bytes);
    return request->full ? 0 : bytes.size;
}

/* Resets the handle, and sets the options that all requests share. */
static CURL *begin(struct url_transfer *transfer, struct request *request, const char *method)
{
    CURL *curl = transfer->curl;
    curl_easy_reset(curl);
    request->curl = (struct s3_curl){
        .easy = curl, .setopt = curl_easy_setopt, .getinfo = curl_easy_getinfo, .method = method};
    request->reply = (struct s3_reply){0};
    request->code = CURLE_URL_MALFORMAT; /* the result if the request cannot be prepared */
    request->settings = s3_settings_from_environment();
    s3_profile_load(&request->profile, &request->settings);
    request->settings.store = transfer->store;
    request->settings.store_region = transfer->s3_region;
    transfer->reason[0] = '\0';
    curl_easy_setopt(curl, ALLOW_PROTOCOLS, PROTOCOLS_WEB_AND_FILES);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)transfer->silent_s);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 256L << 10);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, request);
    return curl;
}

/* Checks the AWS credentials for a signed request, and runs credential_process if needed. The check
 * is repeated for each request, because the AWS profile may have changed since the program
 * started. */
static enum err get_keys(struct url_transfer *transfer, struct s3_settings *settings)
{
    const char *failure = s3_check_credentials(settings);
    while (failure == NULL && settings->key_id == NULL)
        if (s3_process_step(&transfer->process, settings, PROCESS_WAIT_MS) == ERR_DENIED)
            failure = transfer->process.failure;
    if (failure == NULL)
        return ERR_NONE;
    snprintf(transfer->reason, sizeof transfer->reason, "%s", failure);
    transfer->was_denied = false;
    return ERR_UNREACHABLE;
}

static void perform(struct url_transfer *transfer, struct request *request)
{
    _Static_assert(sizeof transfer->reason >= CURL_ERROR_SIZE, "libcurl's message fits");
    curl_easy_setopt(transfer->curl, CURLOPT_ERRORBUFFER, transfer->reason);
    request->code = curl_easy_perform(transfer->curl);
    curl_easy_setopt(transfer->curl, CURLOPT_ERRORBUFFER, NULL);
    curl_easy_setopt(transfer->curl, CURLOPT_HTTPHEADER, NULL);
    s3_curl_inspect(&request->curl, &request->reply);
}

/* Converts the result of a request into an error and a reason. An HTTP error status takes
 * precedence over libcurl's error, because a server that rejects an upload may close the connection
 * early. `advice` is appended to the reason if access was denied; it is NULL for signed
 * requests. */
static enum err finish(struct url_transfer *transfer, const struct request *request,
                       const char *advice)
{
    const struct s3_reply *reply = &request->reply;
    transfer->was_denied =
        advice != NULL ? s3_reply_may_need_signature(reply) : s3_reply_is_denial(reply);
    /* Discard the cached AWS credentials, which may have been revoked. */
    if (advice == NULL && s3_reply_may_need_signature(reply))
        transfer->process.keys = (struct s3_process_keys){0};
    if (request->full || (request->code == CURLE_OK && is_success(reply))) {
        transfer->reason[0] = '\0';
        return ERR_NONE;
    }
    if (request->code == CURLE_OK || reply->status >= 400)
        s3_reply_describe(reply, transfer->was_denied ? advice : NULL, transfer->reason,
                          sizeof transfer->reason);
    else if (transfer->reason[0] == '\0')
        snprintf(transfer->reason, sizeof transfer->reason, "%s",
                 curl_easy_strerror(request->code));
    if (request->code == CURLE_FILE_COULDNT_READ_FILE || reply->status == 404 ||
        reply->status == 410)
        return ERR_NOT_FOUND;
    return ERR_UNREACHABLE;
}

/* ---- reads ---------------------------------------------------------------------------------- */

/* Reads `url`. If the request has no sink (`call` is NULL), sends HEAD instead of GET. */
static enum err read_url(struct url_transfer *transfer, const char *url, struct request *request)
{
    struct s3_read read;
    bool is_head = request->call == NULL;
    s3_read_begin(&read, url);
    do {
        curl_easy_setopt(begin(transfer, request, is_head ? "HEAD" : "GET"), CURLOPT_NOBODY,
                         (long)is_head);
        if (read.region[0] != '\0')
            TRY(get_keys(transfer, &request->settings));
        if (s3_curl_prepare_read(&request->curl, &request->settings, &read))
            perform(transfer, request);
    } while (s3_read_retry(&read, &request->settings, &request->reply));
    return finish(transfer, request, read.advice);
}

enum err url_transfer_get(struct url_transfer *transfer, const char *url, url_transfer_sink *call,
                          void *owner)
{
    struct request request = {.call = call, .owner = owner};
    return read_url(transfer, url, &request);
}

enum err url_transfer_size(struct url_transfer *transfer, const char *url, uint64_t *bytes)
{
    struct request request = {0};
    curl_off_t size = -1;
    enum err err = read_url(transfer, url, &request);
    curl_easy_getinfo(transfer->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &size);
    *bytes = size > 0 ? (uint64_t)size : 0;
    return err;
}

/* ---- requests that change something --------------------------------------------------------- */

static enum err change_url(struct url_transfer *transfer, const char *url, struct request *request)
{
    const char *advice = NULL;
    if (transfer->s3_region != NULL) {
        TRY(get_keys(transfer, &request->settings));
    } else {
        curl_easy_setopt(transfer->curl, CURLOPT_NETRC, (long)CURL_NETRC_OPTIONAL);
        advice = "set s3_region for S3, or check the user and password in ~/.netrc";
    }
    if (s3_curl_prepare(&request->curl, &request->settings, url, transfer->s3_region))
        perform(transfer, request);
    return finish(transfer, request, advice);
}

enum err url_transfer_put(struct url_transfer *transfer, const char *url, const char *path)
{
    struct request request = {0};
    struct stat stat;
    FILE *file = fopen(path, "re");
    if (file == NULL || fstat(fileno(file), &stat) != 0) {
        snprintf(transfer->reason, sizeof transfer->reason, "%.200s: %s", path, strerror(errno));
        if (file != NULL)
            fclose(file);
        return ERR_IO;
    }
    CURL *curl = begin(transfer, &request, "PUT");
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(curl, CURLOPT_READDATA, file);
    curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)stat.st_size);
    enum err err = change_url(transfer, url, &request);
    fclose(file);
    /* For an upload, "not found" means that the destination does not exist. */
    return err == ERR_NOT_FOUND ? ERR_UNREACHABLE : err;
}

enum err url_transfer_delete(struct url_transfer *transfer, const char *url)
{
    struct request request = {0};
    curl_easy_setopt(begin(transfer, &request, "DELETE"), CURLOPT_CUSTOMREQUEST, "DELETE");
    enum err err = change_url(transfer, url, &request);
    return err == ERR_NOT_FOUND ? ERR_NONE : err;
}
