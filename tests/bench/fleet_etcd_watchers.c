/* fleet_etcd_watchers.c - many watchers of etcd in one process, each with its own TLS connection.
 *
 *     fleet_etcd_watchers FIRST COUNT FILES CERTIFICATE PORT...
 *
 * Each reads the prefix with one serializable Range, and then watches it from the next revision.
 * They are spread over the ports of 127.0.0.1, verify the server with CERTIFICATE, and compare what
 * they get with the directory FILES; see fleet_content.h. They run until the process is killed. */
#include "common/err.h"
#include "tests/bench/fleet_content.h"
#include "tests/bench/fleet_tls.h"

#include <arpa/inet.h>
#include <nghttp2/nghttp2.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { EVENTS_MAX = 256, GRPC_HEAD = 5, WINDOW = 16 << 20, READ_SIZE = 64 << 10 };

/* The numbers of the fields in etcd's rpc.proto and kv.proto. */
enum {
    RANGE_KEY = 1,
    RANGE_END = 2,
    RANGE_SERIALIZABLE = 7,
    WATCH_CREATE = 1,
    WATCH_START_REVISION = 3,
    RESPONSE_HEADER = 1,
    HEADER_REVISION = 3,
    RANGE_RESPONSE_PAIRS = 2,
    WATCH_RESPONSE_EVENTS = 11,
    EVENT_PAIR = 2,
    PAIR_KEY = 1,
    PAIR_VALUE = 5,
};

struct watcher {
    SSL *tls;
    const char *port;
    nghttp2_session *session;
    struct bytes request, received;
    bool is_watching; /* the response to Range has arrived */
    struct content *content;
    struct content_copy copy;
};

/* ---- protocol buffers ------------------------------------------------------------------------ */

struct field {
    uint64_t number, value;
    struct span data;
};

static void add_varint(struct bytes *out, uint64_t value)
{
    do {
        uint8_t byte = (uint8_t)((value & 127) | (value > 127 ? 128 : 0));
        bytes_append(out, &byte, 1);
    } while ((value >>= 7) > 0);
}

static void add_number(struct bytes *out, uint64_t number, uint64_t value)
{
    add_varint(out, number << 3);
    add_varint(out, value);
}

static void add_data(struct bytes *out, uint64_t number, struct span data)
{
    add_varint(out, number << 3 | 2);
    add_varint(out, data.size);
    bytes_append_span(out, data);
}

static struct span take(struct span *rest, uint64_t size)
{
    require(size <= rest->size, "a response is truncated");
    struct span taken = SPAN(rest->data, size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return taken;
}

static uint64_t take_varint(struct span *rest)
{
    uint64_t value = 0;
    uint8_t byte = 128;
    for (int shift = 0; byte >= 128 && shift < 64; shift += 7) {
        byte = take(rest, 1).data[0];
        value |= (uint64_t)(byte & 127) << shift;
    }
    return value;
}

/* Takes the fields up to the next one with this number. Returns number 0 if there is none. */
static struct field take_field(struct span *rest, uint64_t number)
{
    while (rest->size > 0) {
        uint64_t tag = take_varint(rest);
        struct field field = {.number = tag >> 3, .value = take_varint(rest)};
        if ((tag & 7) == 2)
            field.data = take(rest, field.value);
        if (field.number == number)
            return field;
    }
    return (struct field){0};
}

static struct field find_field(struct span message, uint64_t number)
{
    return take_field(&message, number);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* The stream of a watch stays open. */
static ssize_t read_request(nghttp2_session *session, int32_t stream, uint8_t *to, size_t capacity,
                            uint32_t *flags, nghttp2_data_source *source, void *owner)
{
    struct watcher *watcher = owner;
    size_t size = watcher->request.size;
    if (size == 0)
        return NGHTTP2_ERR_DEFERRED;
    require(size <= capacity, "a request does not fit into a frame");
    memcpy(to, watcher->request.data, size);
    bytes_clear(&watcher->request);
    *flags |= watcher->is_watching ? 0 : NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)size;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static void call(struct watcher *watcher, const char *path, struct span message)
{
    const nghttp2_nv headers[] = {header(":method", "POST"),
                                  header(":scheme", "https"),
                                  header(":path", path),
                                  header(":authority", "127.0.0.1"),
                                  header("content-type", "application/grpc"),
                                  header("te", "trailers")};
    const nghttp2_data_provider body = {.read_callback = read_request};
    uint32_t size = htonl((uint32_t)message.size);
    bytes_append(&watcher->request, "", 1); /* not compressed */
    bytes_append(&watcher->request, &size, sizeof size);
    bytes_append_span(&watcher->request, message);
    require(
        nghttp2_submit_request(watcher->session, NULL, headers, COUNT_OF(headers), &body, NULL) > 0,
        "cannot submit a request");
}

/* The end of a prefix is that prefix with its last byte incremented. */
static void add_prefix(struct bytes *out)
{
    char end[] = CONTENT_PREFIX;
    end[sizeof end - 2]++;
    add_data(out, RANGE_KEY, SPAN_TEXT(CONTENT_PREFIX));
    add_data(out, RANGE_END, SPAN_TEXT(end));
}

static void call_range(struct watcher *watcher)
{
    SCOPED(bytes) range = {0};
    add_prefix(&range);
    add_number(&range, RANGE_SERIALIZABLE, 1);
    call(watcher, "/etcdserverpb.KV/Range", bytes_span(&range));
}

static void call_watch(struct watcher *watcher, uint64_t revision)
{
    SCOPED(bytes) create = {0}, request = {0};
    add_prefix(&create);
    add_number(&create, WATCH_START_REVISION, revision);
    add_data(&request, WATCH_CREATE, bytes_span(&create));
    watcher->is_watching = true;
    call(watcher, "/etcdserverpb.Watch/Watch", bytes_span(&request));
}

/* ---- responses ------------------------------------------------------------------------------- */

static void put_pair(struct watcher *watcher, struct span pair)
{
    content_put(watcher->content, &watcher->copy, find_field(pair, PAIR_KEY).data,
                find_field(pair, PAIR_VALUE).data);
}

static void on_range_response(struct watcher *watcher, struct span response)
{
    struct span head = find_field(response, RESPONSE_HEADER).data;
    for (struct field pair; (pair = take_field(&response, RANGE_RESPONSE_PAIRS)).number > 0;)
        put_pair(watcher, pair.data);
    call_watch(watcher, find_field(head, HEADER_REVISION).value + 1);
}

/* The first response confirms the watch, and each later one has a whole transaction. */
static void on_watch_response(struct watcher *watcher, struct span response)
{
    for (struct field event; (event = take_field(&response, WATCH_RESPONSE_EVENTS)).number > 0;)
        put_pair(watcher, find_field(event.data, EVENT_PAIR).data);
    content_synced(watcher->content, &watcher->copy);
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t size, void *owner)
{
    struct watcher *watcher = owner;
    struct bytes *received = &watcher->received;
    bytes_append(received, data, size);
    while (received->size >= GRPC_HEAD) {
        size_t whole = GRPC_HEAD + (size_t)ntohl(load_u32(received->data + 1));
        if (received->size < whole) {
            bytes_reserve(received, whole - received->size);
            break;
        }
        (watcher->is_watching ? on_watch_response : on_range_response)(
            watcher, SPAN(received->data + GRPC_HEAD, whole - GRPC_HEAD));
        received->size -= whole;
        memmove(received->data, received->data + whole, received->size);
    }
    if (received->size == 0)
        bytes_close(received);
    return 0;
}

/* Range is stream 1. */
static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *owner)
{
    const struct watcher *watcher = owner;
    require(stream == 1 && watcher->is_watching, "etcd has ended a call with an error");
    return 0;
}

/* ---- connections ----------------------------------------------------------------------------- */

static ssize_t send_bytes(nghttp2_session *session, const uint8_t *data, size_t size, int flags,
                          void *owner)
{
    struct watcher *watcher = owner;
    int sent = SSL_write(watcher->tls, data, (int)size);
    if (sent > 0)
        return sent;
    return tls_is_blocked(watcher->tls, sent) ? NGHTTP2_ERR_WOULDBLOCK
                                              : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static void open_session(struct watcher *watcher)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW}, {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    nghttp2_session_callbacks *callbacks;
    require(nghttp2_session_callbacks_new(&callbacks) == 0, "out of memory");
    nghttp2_session_callbacks_set_send_callback(callbacks, send_bytes);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    require(nghttp2_session_client_new(&watcher->session, callbacks, watcher) == 0 &&
                nghttp2_submit_settings(watcher->session, 0, settings, COUNT_OF(settings)) == 0 &&
                nghttp2_session_set_local_window_size(watcher->session, 0, 0, WINDOW) == 0,
            "cannot open a session");
    nghttp2_session_callbacks_del(callbacks);
}

static void watcher_open(struct watcher *watcher, SSL_CTX *context, int epoll)
{
    watcher->tls = tls_connect(context, watcher->port, epoll, watcher);
    open_session(watcher);
    call_range(watcher);
}

/* etcd closes a connection whose client is slow to begin HTTP/2. Its own client then connects
 * again. */
static void watcher_reopen(struct watcher *watcher, SSL_CTX *context, int epoll)
{
    require(!watcher->is_watching && watcher->received.size == 0, "a TLS connection has failed");
    close(SSL_get_fd(watcher->tls));
    SSL_free(watcher->tls);
    nghttp2_session_del(watcher->session);
    bytes_clear(&watcher->request);
    watcher_open(watcher, context, epoll);
}

/* SSL_read also performs the handshake. Returns false if the connection has failed. */
static bool watcher_run(struct watcher *watcher)
{
    static uint8_t data[READ_SIZE];
    int size;
    while ((size = SSL_read(watcher->tls, data, sizeof data)) > 0)
        require(nghttp2_session_mem_recv(watcher->session, data, (size_t)size) == size,
                "etcd has sent invalid HTTP/2");
    return tls_is_blocked(watcher->tls, size) &&
           (!SSL_is_init_finished(watcher->tls) || nghttp2_session_send(watcher->session) == 0);
}

int main(int argc, char **argv)
{
    static struct content content;
    require(argc >= 6, "usage: fleet_etcd_watchers FIRST COUNT FILES CERTIFICATE PORT...");
    size_t first = strtoul(argv[1], NULL, 10), count = strtoul(argv[2], NULL, 10);
    struct watcher *watchers = bytes_zeroed(count, sizeof *watchers);
    SSL_CTX *context = tls_open_context(argv[4]);
    require(SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h2", 3) == 0,
            "cannot offer HTTP/2");
    int epoll = epoll_create1(0);
    signal(SIGPIPE, SIG_IGN);
    content_open(&content, argv[3], count);
    for (size_t i = 0; i < count; i++) {
        watchers[i].content = &content;
        watchers[i].port = argv[5 + (first + i) % ((size_t)argc - 5)];
        watcher_open(&watchers[i], context, epoll);
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < ready; i++)
            if (!watcher_run(events[i].data.ptr))
                watcher_reopen(events[i].data.ptr, context, epoll);
    }
}
