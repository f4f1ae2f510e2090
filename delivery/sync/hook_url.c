#include "delivery/sync/hook_url.h"

#include "client/program/stop_signal.h"
#include "common/address.h"
#include "common/clock.h"
#include "common/text.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

enum { URL_BYTES_MAX = 2048, POLL_MS = 50, LOOKUP_POLL_MS = 2, DRAIN_MS = 100 };

struct url {
    /* `target` is the path and query, without the leading slash. */
    struct span authority, target;
    char endpoint[ADDRESS_TEXT_MAX];
};

/* It is safe to close a zeroed struct. */
struct request {
    const struct hook *hook;
    const struct hook_call *call;
    struct failure *failure;
    struct url url;
    uint64_t end_ms;
    struct address_lookup *lookup;
    int fd;
};

static bool parse_url(const char *text, struct url *url)
{
    struct address unused;
    if (strncasecmp(text, "http://", strlen("http://")) != 0 || strlen(text) > URL_BYTES_MAX)
        return false;
    for (const char *at = text; *at != '\0'; at++)
        if ((uint8_t)*at <= ' ' || (uint8_t)*at > '~')
            return false;
    const char *host = text + strlen("http://"), *end = host + strcspn(host, "/?#@");
    const char *target = end + (*end == '/'), *colon = memrchr(host, ':', (size_t)(end - host));
    url->authority = SPAN(host, (size_t)(end - host));
    url->target = SPAN(target, strcspn(target, "#"));
    int size = snprintf(url->endpoint, sizeof url->endpoint, "tcp://%.*s%s", (int)(end - host),
                        host, colon == NULL || end[-1] == ']' ? ":80" : "");
    return *end != '@' && size < (int)sizeof url->endpoint &&
           address_parse(url->endpoint, false, &unused) != ERR_CONFIG;
}

static void request_close(struct request *request)
{
    address_lookup_close(request->lookup);
    if (request->fd > 0)
        close(request->fd);
}

static enum err fail(const struct request *request, const char *reason)
{
    /* The message omits the path of the URL, because the path may contain a secret token. */
    const struct span authority = request->url.authority;
    return failure_set(request->failure, ERR_REJECTED, "%s: %.*s: %s", request->hook->name,
                       (int)authority.size, (const char *)authority.data, reason);
}

/* Between two waits, polls the client handle and the caller's callback, and checks for a stop
 * signal and for the timeout. */
static enum err take_turn(const struct request *request)
{
    const struct hook_call *call = request->call;
    char reason[64];
    ca_poll(request->hook->ca, 0);
    if (!call->poll.call(call->poll.owner) || stop_signal_count() > call->ignored_stops)
        return ERR_ABORTED;
    if (clock_now_ms() < request->end_ms)
        return ERR_NONE;
    snprintf(reason, sizeof reason, "timed out after %" PRIu64 " s", request->hook->timeout_s);
    return fail(request, reason);
}

static enum err wait_for(const struct request *request, short events)
{
    while (poll(&(struct pollfd){.fd = request->fd, .events = events}, 1, POLL_MS) <= 0)
        TRY(take_turn(request));
    return ERR_NONE;
}

static enum err find_addresses(struct request *request, struct address found[ADDRESSES_MAX],
                               uint32_t *count)
{
    enum err err;
    *count = 1;
    if (address_parse(request->url.endpoint, false, &found[0]) == ERR_NONE)
        return ERR_NONE;
    request->lookup = address_lookup_open(request->url.endpoint);
    if (request->lookup == NULL)
        return fail(request, "cannot look up the name");
    while ((err = address_lookup_result(request->lookup, found, count)) == ERR_BUSY) {
        (void)poll(NULL, 0, LOOKUP_POLL_MS);
        TRY(take_turn(request));
    }
    return err == ERR_NONE ? ERR_NONE : fail(request, address_lookup_reason(request->lookup));
}

static enum err connect_to_any(struct request *request)
{
    struct address found[ADDRESSES_MAX];
    uint32_t count;
    int error = EHOSTUNREACH;
    TRY(find_addresses(request, found, &count));
    for (uint32_t i = 0; i < count && error != 0; i++) {
        if (request->fd > 0)
            close(request->fd);
        request->fd = socket(found[i].at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        bool is_connected =
            request->fd >= 0 &&
            connect(request->fd, (struct sockaddr *)&found[i].at, found[i].size) == 0;
        error = is_connected ? 0 : errno;
        if (error != EINPROGRESS)
            continue;
        TRY(wait_for(request, POLLOUT));
        (void)getsockopt(request->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    }
    return error == 0 ? ERR_NONE : fail(request, strerror(error));
}

/* A single send() is enough, because the request fits into the buffer of a new socket. */
static enum err send_request(const struct request *request)
{
    const struct url *url = &request->url;
    bool posts = request->hook->posts;
    char text[URL_BYTES_MAX + 128];
    int size = snprintf(
        text, sizeof text,
        "%s /%.*s HTTP/1.1\r\nHost: %.*s\r\nUser-Agent: changeagent\r\nConnection: close\r\n%s\r\n",
        posts ? "POST" : "GET", (int)url->target.size, (const char *)url->target.data,
        (int)url->authority.size, (const char *)url->authority.data,
        posts ? "Content-Length: 0\r\n" : "");
    errno = ENOBUFS;
    return send(request->fd, text, (size_t)size, MSG_NOSIGNAL) == size
               ? ERR_NONE
               : fail(request, strerror(errno));
}

static enum err read_status(const struct request *request, uint64_t *status)
{
    char line[sizeof "HTTP/1.1 200"] = "";
    for (size_t used = 0; used < sizeof line - 1;) {
        TRY(wait_for(request, POLLIN));
        ssize_t size = read(request->fd, line + used, sizeof line - 1 - used);
        if (size <= 0)
            return fail(request, size < 0 ? strerror(errno) : "closed without a response");
        used += (size_t)size;
    }
    if (!string_starts_with(line, "HTTP/1.") ||
        !parse_u64(SPAN_TEXT(line + strlen("HTTP/1.1 ")), status))
        return fail(request, "the response is not HTTP");
    return ERR_NONE;
}

/* Reads and discards the rest of the response, for a short time. A server logs an error if the
 * connection is closed before its response has been read. */
static void drain(const struct request *request)
{
    char buffer[KiB(16)];
    uint64_t end_ms = clock_now_ms() + DRAIN_MS;
    while (poll(&(struct pollfd){.fd = request->fd, .events = POLLIN}, 1, POLL_MS) > 0 &&
           read(request->fd, buffer, sizeof buffer) > 0 && clock_now_ms() < end_ms)
        continue;
}

bool hook_url_is_meant(const char *command)
{
    return command != NULL && (strncasecmp(command, "http://", strlen("http://")) == 0 ||
                               strncasecmp(command, "https://", strlen("https://")) == 0);
}

bool hook_url_is_valid(const char *command)
{
    struct url url;
    return parse_url(command, &url);
}

enum err hook_url_run(const struct hook *hook, const struct hook_call *call,
                      struct failure *failure)
{
    SCOPED(request) request = {.hook = hook, .call = call, .failure = failure};
    uint64_t status = 0;
    char reason[32];
    request.end_ms = clock_now_ms() + 1000 * hook->timeout_s;
    if (!parse_url(hook->command, &request.url))
        return failure_set(failure, ERR_REJECTED, "%s: the URL is not valid", hook->name);
    TRY(connect_to_any(&request));
    TRY(send_request(&request));
    TRY(read_status(&request, &status));
    drain(&request);
    if (status >= 200 && status < (hook->posts ? 300 : 400))
        return ERR_NONE;
    snprintf(reason, sizeof reason, "HTTP status %" PRIu64, status);
    return fail(&request, reason);
}
