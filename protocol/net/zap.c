/* zap.c - one REP socket: seven frames in, six frames out. */
#include "protocol/net/zap.h"

#include "common/log.h"
#include "common/text.h"
#include "protocol/net/handshakes.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <zmq.h>

#define ZAP_ENDPOINT "inproc://zeromq.zap.01"

enum {
    ENFORCE_DOMAIN = 93, /* ZMQ_ZAP_ENFORCE_DOMAIN: a draft name, but the number works */
    REQUEST_FRAMES = 7,
    FRAME_MAX = 256,
    HANDSHAKE_MS = 8000, /* CURVE takes four round trips */
    SETTLE_MS = HANDSHAKE_MS + 500,
};

/* A ZAP request. Longer frames are cut: none that is accepted has more than FRAME_MAX bytes. */
struct request {
    uint8_t at[REQUEST_FRAMES][FRAME_MAX];
    size_t size[REQUEST_FRAMES];
    int count;
};

enum { VERSION, REQUEST_ID, DOMAIN, ADDRESS, IDENTITY, MECHANISM, CREDENTIAL };

static bool receive(void *socket, struct request *request)
{
    request->count = 0;
    for (int more = 1; more;) {
        uint8_t extra[FRAME_MAX];
        bool fits = request->count < REQUEST_FRAMES;
        int size =
            zmq_recv(socket, fits ? request->at[request->count] : extra, FRAME_MAX, ZMQ_DONTWAIT);
        size_t option_size = sizeof more;
        if (size < 0)
            return false;
        if (fits)
            request->size[request->count++] = (size_t)size;
        zmq_getsockopt(socket, ZMQ_RCVMORE, &more, &option_size);
    }
    return true;
}

static bool frame_is(const struct request *request, int frame, const char *text)
{
    return frame < request->count && span_is(SPAN(request->at[frame], request->size[frame]), text);
}

static bool is_allowed(const struct zap *zap, const struct request *request)
{
    return request->count == REQUEST_FRAMES && request->size[CREDENTIAL] == KEY_SIZE &&
           zap->allow(zap->owner, request->at[CREDENTIAL]);
}

static bool is_accepted(const struct zap *zap, const struct request *request)
{
    bool is_client = frame_is(request, DOMAIN, ZAP_CLIENT);
    if (!frame_is(request, VERSION, "1.0") || (!is_client && !frame_is(request, DOMAIN, ZAP_PEER)))
        return false;
    return (is_client && frame_is(request, MECHANISM, "NULL")) ||
           (frame_is(request, MECHANISM, "CURVE") && is_allowed(zap, request));
}

/* "Temporary failure": the peer tries again. After a 400 libzmq would give up for good, but a key
 * may be allowed a moment later. */
#define REFUSED "300"

/* A server tries again after any failure (dialer.h). Only this status is sent to it, so that it can
 * tell a rejected key from a wrong one. */
#define PEER_REFUSED "400"

static void reply(void *socket, const struct request *request, bool accepted)
{
    char user[KEY_TEXT_SIZE] = "";
    bool is_peer = frame_is(request, DOMAIN, ZAP_PEER);
    if (accepted && frame_is(request, MECHANISM, "CURVE"))
        keys_print(request->at[CREDENTIAL], user);
    zmq_send(socket, "1.0", 3, ZMQ_SNDMORE);
    zmq_send(socket, request->at[REQUEST_ID],
             request->count > REQUEST_ID ? request->size[REQUEST_ID] : 0, ZMQ_SNDMORE);
    zmq_send(socket, accepted ? "200" : is_peer ? PEER_REFUSED : REFUSED, 3, ZMQ_SNDMORE);
    zmq_send(socket, "", 0, ZMQ_SNDMORE); /* X7: no details for unknown clients */
    zmq_send(socket, user, strlen(user), ZMQ_SNDMORE);
    zmq_send(socket, "", 0, 0);
}

static void copy_address(struct zap *zap, const struct request *request)
{
    static const char mapped[] = "::ffff:"; /* an IPv4 caller of an IPv6 socket */
    char *text = zap->address;
    if (request->count <= ADDRESS ||
        !span_to_string(text, sizeof zap->address,
                        SPAN(request->at[ADDRESS], request->size[ADDRESS])))
        text[0] = '\0';
    if (strncmp(text, mapped, strlen(mapped)) == 0 && strchr(text, '.') != NULL)
        memmove(text, text + strlen(mapped), strlen(text) - strlen(mapped) + 1);
}

static uint32_t drain(void *owner)
{
    struct zap *zap = owner;
    struct request request;
    uint32_t found = 0;
    for (; receive(zap->socket, &request); found++) {
        copy_address(zap, &request);
        bool accepted = is_accepted(zap, &request);
        reply(zap->socket, &request, accepted);
        zap->accepted += accepted;
        /* A new server usually connects just before its key is known. */
        bool is_usual = zap->refused == 0 && frame_is(&request, DOMAIN, ZAP_PEER);
        if (!accepted && zap->refused++ % 100 == 0)
            LOG_AT(is_usual ? LOG_INFO : LOG_WARN, "connection_refused",
                   kv_span("address", SPAN(request.at[ADDRESS],
                                           request.count > ADDRESS ? request.size[ADDRESS] : 0)),
                   kv_u64("count", zap->refused));
    }
    return found;
}

/* Sends the handler a request for an unknown domain, which it must refuse. */
static enum err test_handler(struct zap *zap, void *context)
{
    static const char *const frames[REQUEST_FRAMES] = {"1.0", "1", "none", "proof", "", "NULL", ""};
    char status[8] = {0};
    void *probe = zmq_socket(context, ZMQ_REQ);
    int linger = 0;
    zmq_setsockopt(probe, ZMQ_LINGER, &linger, sizeof linger);
    enum err err = zmq_connect(probe, ZAP_ENDPOINT) == 0 ? ERR_NONE : ERR_SYSTEM;
    for (int i = 0; i < REQUEST_FRAMES && err == ERR_NONE; i++)
        if (zmq_send(probe, frames[i], strlen(frames[i]),
                     i + 1 < REQUEST_FRAMES ? ZMQ_SNDMORE : 0) < 0)
            err = ERR_SYSTEM;
    struct request request;
    if (err == ERR_NONE && receive(zap->socket, &request))
        reply(zap->socket, &request, is_accepted(zap, &request));
    for (int i = 0; i < 3 && err == ERR_NONE; i++)
        if (zmq_recv(probe, status, sizeof status - 1, ZMQ_DONTWAIT) < 0)
            err = ERR_SYSTEM;
    zmq_close(probe);
    return err == ERR_NONE && memcmp(status, REFUSED, 3) == 0 ? ERR_NONE : ERR_SYSTEM;
}

enum err zap_open(struct zap *zap, struct loop *loop, void *context, zap_allow *allow, void *owner)
{
    assert(zap->socket == NULL);
    zap->allow = allow;
    zap->owner = owner;
    zap->socket = zmq_socket(context, ZMQ_REP);
    if (zap->socket == NULL || zmq_bind(zap->socket, ZAP_ENDPOINT) != 0) {
        log_error("gate_failed", kv_text("text", zmq_strerror(errno)));
        return ERR_SYSTEM;
    }
    int linger = 0;
    zmq_setsockopt(zap->socket, ZMQ_LINGER, &linger, sizeof linger);
    zap->loop = loop;
    TRY(test_handler(zap, context));
    loop_add_socket(loop, zap->socket, drain, zap);
    return ERR_NONE;
}

void zap_close(struct zap *zap)
{
    if (zap->socket == NULL)
        return;
    if (zap->loop != NULL)
        loop_remove(zap->loop, zap);
    zmq_close(zap->socket);
    *zap = (struct zap){0};
}

enum err zap_protect(void *socket, const char *domain)
{
    int on = 1, handshake = HANDSHAKE_MS;
    int rc = zmq_setsockopt(socket, ZMQ_ZAP_DOMAIN, domain, strlen(domain));
    rc |= zmq_setsockopt(socket, ENFORCE_DOMAIN, &on, sizeof on);
    rc |= zmq_setsockopt(socket, ZMQ_HANDSHAKE_IVL, &handshake, sizeof handshake);
    return rc == 0 ? ERR_NONE : ERR_SYSTEM; /* without protection the socket is not opened (X1) */
}

/* Its queue has no limit, because libzmq's I/O thread blocks when the queue is full. */
static void *open_monitor(void *context, void *socket, const char *name, int events)
{
    int zero = 0;
    if (zmq_socket_monitor(socket, name, events) != 0)
        return NULL;
    void *monitor = zmq_socket(context, ZMQ_PAIR);
    if (monitor == NULL || zmq_setsockopt(monitor, ZMQ_RCVHWM, &zero, sizeof zero) != 0 ||
        zmq_connect(monitor, name) != 0) {
        zmq_close(monitor);
        return NULL;
    }
    zmq_setsockopt(monitor, ZMQ_LINGER, &zero, sizeof zero);
    return monitor;
}

static bool receive_event(void *monitor, uint16_t *event, int *fd)
{
    uint8_t frame[6], address[FRAME_MAX];
    if (zmq_recv(monitor, frame, sizeof frame, ZMQ_DONTWAIT) < 0)
        return false;
    if (zmq_recv(monitor, address, sizeof address, ZMQ_DONTWAIT) < 0)
        return false;
    memcpy(event, frame, sizeof *event);
    memcpy(fd, frame + sizeof *event, sizeof *fd);
    return true;
}

/* ---- handshakes that do not complete --------------------------------------------------------- */

/* The timer fires when the handshakes of all that are accepted so far must have ended. */
static void settle_later(struct zap_watch *watch)
{
    watch->settling = true;
    watch->settled = watch->accepted;
    loop_move_timer(watch->loop, watch->timer, SETTLE_MS);
}

/* A subscriber may exit at any time, so that is no warning. With handshakes.h, however, it can be
 * this process that has closed the connection. */
static void note_failure(struct zap_watch *watch, int cause)
{
    if (watch->handshakes != NULL || (cause != EPIPE && cause != ECONNRESET))
        return;
    uint64_t count = ++watch->abandoned;
    if ((count & (count - 1)) == 0)
        log_info("handshakes_abandoned", kv_text("port", watch->port), kv_u64("count", count),
                 kv_text("advice", "if a client cannot connect, check whether it uses CURVE"));
}

static uint32_t drain_watch(void *owner)
{
    struct zap_watch *watch = owner;
    uint16_t event;
    uint32_t found = 0;
    int fd;
    for (; found < LOOP_DRAIN_MAX && receive_event(watch->monitor, &event, &fd); found++) {
        if (event == ZMQ_EVENT_ACCEPTED && watch->handshakes != NULL)
            handshakes_add(watch->handshakes, fd);
        watch->accepted += event == ZMQ_EVENT_ACCEPTED;
        watch->greeted += event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
        if (event == ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL)
            note_failure(watch, fd); /* this event has an errno in place of the descriptor */
    }
    if (watch->greeted == watch->accepted)
        watch->settling = false; /* all are complete, the usual case */
    else if (!watch->settling && watch->accepted > watch->settled)
        settle_later(watch);
    return found;
}

/* The event of a complete handshake does not name its connection, so sums are compared: a handshake
 * that began long enough ago is complete or has failed. Later ones that are already complete can
 * hide a failed one for a while, but never invent one. */
static void settle(void *owner)
{
    struct zap_watch *watch = owner;
    uint64_t finished = watch->greeted + (watch->zap != NULL ? watch->zap->refused : 0);
    if (watch->handshakes != NULL) /* those of distant peers may take longer */
        finished += watch->handshakes->count;
    finished += watch->abandoned;
    uint64_t unfinished = watch->settled > finished ? watch->settled - finished : 0;
    watch->settling = false;
    if (watch->accepted > watch->settled)
        settle_later(watch);
    if (unfinished == 0 || unfinished < 2 * watch->reported)
        return;
    watch->reported = unfinished;
    log_warn("strangers_refused", kv_text("port", watch->port), kv_u64("count", unfinished),
             kv_text("advice", "check the caller's port and socket type, whether it uses CURVE, "
                               "and its server key"));
}

enum err zap_watch_open(struct zap_watch *watch, struct loop *loop, void *context, void *socket,
                        const char *port)
{
    char name[64];
    assert(watch->socket == NULL);
    watch->port = port;
    watch->loop = loop;
    watch->socket = socket;
    snprintf(name, sizeof name, "inproc://watch-%p", socket);
    watch->monitor = open_monitor(context, socket, name,
                                  ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED |
                                      ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL);
    if (watch->monitor == NULL)
        return ERR_SYSTEM;
    loop_add_socket(loop, watch->monitor, drain_watch, watch);
    watch->timer = loop_add_timer(loop, SETTLE_MS, 0, settle, watch);
    return ERR_NONE;
}

void zap_watch_close(struct zap_watch *watch)
{
    if (watch->monitor != NULL) {
        loop_remove(watch->loop, watch);
        zmq_socket_monitor(watch->socket, NULL, 0);
        zmq_close(watch->monitor);
    }
    *watch = (struct zap_watch){0};
}
