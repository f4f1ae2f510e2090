#include "validator/http_calls.h"

#include "common/clock.h"
#include "common/curl_protocols.h"
#include "common/log.h"
#include "common/version.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { REPLY_MAX = 4096, EVENTS_MAX = 64, IDLE_CONNECTIONS_MAX = 256, CA_CACHE_S = 10 };

struct http_calls {
    struct loop *loop;
    uint32_t timer;
    CURLM *multi;
    int epoll; /* watches all sockets, so that the loop needs only one descriptor */
    const char *ca_file;
    http_calls_result *result;
    void *owner;
    /* When each validator was last sent a probe (a request that tests whether it has recovered), or
     * 0 if it has never been probed. */
    uint64_t probed_ms[VALIDATORS_MAX];
};

struct http_call {
    struct judge_call call;
    struct bytes body, reply;
    struct curl_slist *headers;
    char error[CURL_ERROR_SIZE];
    bool uses_ca_directory;
};

/* ---- what is allowed ------------------------------------------------------------------------- */

bool http_calls_is_forbidden(const struct sockaddr *address)
{
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    const uint8_t *at = (const uint8_t *)&v4->sin_addr;
    if (address->sa_family == AF_INET6) {
        at = v6->sin6_addr.s6_addr;
        if (!IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
            return IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr);
        at += 12;
    } else if (address->sa_family != AF_INET) {
        return true;
    }
    return at[0] == 169 && at[1] == 254;
}

enum judge_reply http_calls_meaning(long status)
{
    if (status >= 200 && status < 300)
        return REPLY_ACCEPTS;
    return status == 400 || status == 403 || status == 409 || status == 422 ? REPLY_REFUSES
                                                                            : REPLY_FAILED;
}

/* Opens a socket unless the address is forbidden. The check runs after name resolution, so that a
 * host name cannot bypass it. */
static curl_socket_t open_socket(void *owner, curlsocktype purpose, struct curl_sockaddr *address)
{
    if (http_calls_is_forbidden(&address->addr))
        return CURL_SOCKET_BAD;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* ---- a call ---------------------------------------------------------------------------------- */

static void free_call(struct http_call *call)
{
    bytes_close(&call->body);
    bytes_close(&call->reply);
    curl_slist_free_all(call->headers);
    bytes_free(call);
}

/* Stores up to REPLY_MAX bytes of the reply. A longer reply aborts the transfer, but its HTTP
 * status still decides the result. */
static size_t on_data(char *data, size_t one, size_t size, void *owner)
{
    struct http_call *call = owner;
    size_t left = REPLY_MAX - call->reply.size;
    bytes_append(&call->reply, data, size < left ? size : left);
    return size <= left ? size : 0;
}

/* Writes the reason for a failure, and returns its enum validator_failure. Clients that send puts
 * see the reason, so it contains neither the validator's address nor its reply. */
static uint32_t describe_failure(CURLcode code, long status, char reason[JUDGE_REASON_MAX])
{
    uint32_t failure = code == CURLE_OK                         ? (uint32_t)status
                       : code == CURLE_OPERATION_TIMEDOUT       ? VALIDATOR_FAILURE_TIMEOUT
                       : code == CURLE_PEER_FAILED_VERIFICATION ? VALIDATOR_FAILURE_CERTIFICATE
                                                                : VALIDATOR_FAILURE_OTHER;
    if (failure != VALIDATOR_FAILURE_OTHER) {
        validator_failure_text(failure, reason);
        return failure;
    }
    snprintf(reason, JUDGE_REASON_MAX, "%s", curl_easy_strerror(code));
    return code == CURLE_COULDNT_RESOLVE_HOST ? VALIDATOR_FAILURE_HOST
           : code == CURLE_COULDNT_CONNECT    ? VALIDATOR_FAILURE_CONNECT
                                              : VALIDATOR_FAILURE_OTHER;
}

/* Retries a call with the system's CA directory, which may contain a CA that the bundle file lacks.
 * The directory is slow (see set_trust), so it is tried only after the bundle has failed. */
static bool retry_with_ca_directory(struct http_calls *calls, CURL *easy, struct http_call *call)
{
    char *directory = NULL;
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    curl_easy_getinfo(easy, CURLINFO_CAPATH, &directory);
#endif
    if (calls->ca_file != NULL || call->uses_ca_directory || directory == NULL)
        return false;
    call->uses_ca_directory = true;
    curl_multi_remove_handle(calls->multi, easy);
    curl_easy_setopt(easy, CURLOPT_CAPATH, directory);
    return curl_multi_add_handle(calls->multi, easy) == CURLM_OK;
}

static void finish(struct http_calls *calls, CURL *easy, CURLcode code)
{
    struct http_call *call;
    long status = 0;
    char reason[JUDGE_REASON_MAX];
    curl_easy_getinfo(easy, CURLINFO_PRIVATE, &call);
    if (code == CURLE_PEER_FAILED_VERIFICATION && retry_with_ca_directory(calls, easy, call))
        return;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    bool is_whole =
        code == CURLE_OK || (code == CURLE_WRITE_ERROR && call->reply.size == REPLY_MAX);
    enum judge_reply reply = is_whole ? http_calls_meaning(status) : REPLY_FAILED;
    struct span detail = bytes_span(&call->reply);
    if (reply == REPLY_FAILED) {
        call->call.failure = describe_failure(is_whole ? CURLE_OK : code, status, reason);
        detail = SPAN_TEXT(reason);
    }
    curl_multi_remove_handle(calls->multi, easy);
    curl_easy_cleanup(easy);
    calls->result(calls->owner, &call->call, reply, detail, is_whole ? "" : call->error);
    free_call(call);
}

static void take_results(struct http_calls *calls)
{
    int left;
    for (CURLMsg *message; (message = curl_multi_info_read(calls->multi, &left)) != NULL;)
        if (message->msg == CURLMSG_DONE)
            finish(calls, message->easy_handle, message->data.result);
}

static void add_header(struct http_call *call, const char *line)
{
    struct curl_slist *headers = curl_slist_append(call->headers, line);
    call->headers = headers != NULL ? headers : call->headers;
}

static void add_headers(struct http_call *call, const char *bearer)
{
    char line[1100];
    add_header(call, "Content-Type: application/json");
    add_header(call, "Expect:"); /* do not wait for "100 Continue" before sending a large body */
    if (bearer == NULL)
        return;
    snprintf(line, sizeof line, "Authorization: Bearer %s", bearer);
    add_header(call, line);
    explicit_bzero(line, sizeof line);
}

/* Turns off libcurl's default CA directory if a CA file is available. With the directory enabled,
 * libcurl would trust it in addition to `ca_file`, and would parse the CA file again for each
 * connection. */
static void set_trust(const struct http_calls *calls, CURL *easy)
{
    char *system_file = NULL;
#if CURL_AT_LEAST_VERSION(7, 87, 0) /* earlier versions cannot cache the CA file */
    curl_easy_getinfo(easy, CURLINFO_CAINFO, &system_file);
    curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, (long)CA_CACHE_S);
#endif
    if (calls->ca_file != NULL)
        curl_easy_setopt(easy, CURLOPT_CAINFO, calls->ca_file);
    if (calls->ca_file != NULL || system_file != NULL)
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
}

static void set_options(const struct http_calls *calls, CURL *easy, struct http_call *call,
                        const struct validator *validator)
{
    curl_easy_setopt(easy, CURLOPT_URL, validator->url);
    curl_easy_setopt(easy, ALLOW_PROTOCOLS, PROTOCOLS_WEB);
    curl_easy_setopt(easy, CURLOPT_FOLLOWLOCATION, 0L);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)validator->timeout_ms);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, call->body.data);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->body.size);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, call->headers);
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "changeagent");
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, call);
    curl_easy_setopt(easy, CURLOPT_PRIVATE, call);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, call->error);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    /* After a timeout, do not wait for the thread that resolves the name; it ends by itself. */
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
#endif
    set_trust(calls, easy);
}

/* Makes a probe of a validator that is down use a new connection, and keeps later requests from
 * reusing connections older than the probe. The old connections may be dead: a firewall can drop a
 * connection silently, and libcurl keeps an HTTP/2 connection even after requests on it time
 * out. */
static void set_reuse(struct http_calls *calls, CURL *easy, const struct judge_call *call)
{
#if CURL_AT_LEAST_VERSION(7, 80, 0)
    uint64_t now_ms = clock_now_ms(), *probed_ms = &calls->probed_ms[call->validator];
    if (call->is_probe) {
        *probed_ms = now_ms;
        curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 1L);
    } else if (*probed_ms != 0) {
        long age_s = (long)((now_ms - *probed_ms) / 1000);
        curl_easy_setopt(easy, CURLOPT_MAXLIFETIME_CONN, age_s > 1 ? age_s : 1L);
    }
/* This libcurl cannot limit a connection's age. Use HTTP/1.1, whose connections are closed after a
 * timeout. */
#else
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, (long)call->is_probe);
#endif
}

void http_calls_send(struct http_calls *calls, const struct judge_call *judged,
                     const struct validator *validator, const char *bearer, struct span body)
{
    struct http_call *call = bytes_zeroed(1, sizeof *call);
    CURL *easy = curl_easy_init();
    call->call = *judged;
    call->call.record = (struct span){0};
    bytes_append_span(&call->body, body);
    if (easy != NULL) {
        add_headers(call, bearer);
        set_options(calls, easy, call, validator);
        set_reuse(calls, easy, judged);
        if (curl_multi_add_handle(calls->multi, easy) == CURLM_OK)
            return;
        curl_easy_cleanup(easy);
    }
    calls->result(calls->owner, judged, REPLY_FAILED, SPAN_TEXT("the request could not be started"),
                  "");
    free_call(call);
}

/* ---- the event loop -------------------------------------------------------------------------- */

static void act(struct http_calls *calls, curl_socket_t socket, int what)
{
    int running;
    curl_multi_socket_action(calls->multi, socket, what, &running);
}

static uint32_t on_events(void *owner)
{
    struct http_calls *calls = owner;
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(calls->epoll, events, EVENTS_MAX, 0);
    for (int i = 0; i < count; i++) {
        uint32_t is = events[i].events;
        int what = (is & EPOLLIN ? CURL_CSELECT_IN : 0) | (is & EPOLLOUT ? CURL_CSELECT_OUT : 0) |
                   (is & (EPOLLERR | EPOLLHUP) ? CURL_CSELECT_ERR : 0);
        act(calls, events[i].data.fd, what);
    }
    take_results(calls);
    return count > 0 ? (uint32_t)count : 0;
}

static void on_timer(void *owner)
{
    struct http_calls *calls = owner;
    act(calls, CURL_SOCKET_TIMEOUT, 0);
    take_results(calls);
}

static int on_socket(CURL *easy, curl_socket_t socket, int what, void *owner, void *unused)
{
    struct http_calls *calls = owner;
    struct epoll_event event = {.data.fd = socket};
    if (what == CURL_POLL_REMOVE) {
        epoll_ctl(calls->epoll, EPOLL_CTL_DEL, socket, NULL);
        return 0;
    }
    event.events = (what & CURL_POLL_IN ? EPOLLIN : 0u) | (what & CURL_POLL_OUT ? EPOLLOUT : 0u);
    if (epoll_ctl(calls->epoll, EPOLL_CTL_MOD, socket, &event) != 0)
        epoll_ctl(calls->epoll, EPOLL_CTL_ADD, socket, &event);
    return 0;
}

static int on_timeout(CURLM *multi, long in_ms, void *owner)
{
    struct http_calls *calls = owner;
    enum { NEVER_MS = 86400000 };
    loop_move_timer(calls->loop, calls->timer, in_ms >= 0 ? (uint64_t)in_ms : NEVER_MS);
    return 0;
}

enum err http_calls_open(struct http_calls **gives, struct loop *loop, const char *ca_file,
                         http_calls_result *result, void *owner)
{
    struct http_calls *calls = *gives = bytes_zeroed(1, sizeof *calls);
    *calls = (struct http_calls){
        .loop = loop, .ca_file = ca_file, .result = result, .owner = owner, .epoll = -1};
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK ||
        (calls->multi = curl_multi_init()) == NULL)
        return ERR_NOMEM;
    calls->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (calls->epoll < 0)
        return ERR_SYSTEM;
    calls->timer = loop_add_timer(loop, 0, 0, on_timer, calls);
    loop_add_fd(loop, calls->epoll, on_events, calls);
    curl_multi_setopt(calls->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
    curl_multi_setopt(calls->multi, CURLMOPT_SOCKETDATA, calls);
    curl_multi_setopt(calls->multi, CURLMOPT_TIMERFUNCTION, on_timeout);
    curl_multi_setopt(calls->multi, CURLMOPT_TIMERDATA, calls);
    curl_multi_setopt(calls->multi, CURLMOPT_MAXCONNECTS, (long)IDLE_CONNECTIONS_MAX);
    return ERR_NONE;
}

void http_calls_close(struct http_calls **takes)
{
    struct http_calls *calls = *takes;
    if (calls == NULL)
        return;
    loop_remove(calls->loop, calls);
    if (calls->epoll >= 0)
        close(calls->epoll);
    if (calls->multi != NULL)
        /* Requests still in flight are not freed here. They end when the process exits. */
        curl_multi_cleanup(calls->multi);
    bytes_free(calls);
    *takes = NULL;
}
