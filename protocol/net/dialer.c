#include "protocol/net/dialer.h"

#include "common/clock.h"
#include "common/log.h"

#include <assert.h>
#include <zmq.h>

enum { LOOKUP_POLL_MS = 5, UNPROVEN_FIRST = 4, OBJECTION_MS = 900 };

static void wait_in(struct dialer *dialer, enum dialer_state state, uint32_t wait_ms)
{
    dialer->state = state;
    loop_move_timer(dialer->loop, dialer->timer, wait_ms);
}

static void retry_later(struct dialer *dialer)
{
    uint32_t pause_ms = dialer->retry_ms, most_ms = dialer->options->retry_max_ms;
    channel_close(&dialer->channel, false);
    dialer->path = (struct tcp_path){0};
    dialer->retry_ms = 2 * pause_ms < most_ms ? 2 * pause_ms : most_ms;
    wait_in(dialer, DIALER_WAITING, pause_ms);
}

void dialer_retry_soon(struct dialer *dialer)
{
    if (dialer->state == DIALER_WAITING)
        wait_in(dialer, DIALER_WAITING, dialer->options->retry_ms);
}

void dialer_measure(struct dialer *dialer)
{
    uint32_t before_ms = dialer->allowance_ms, acknowledge_ms = dialer->options->acknowledge_ms;
    dialer->allowance_ms = tcp_path_allowance_ms(dialer->path);
    if (acknowledge_ms > 0 && dialer->allowance_ms != before_ms)
        tcp_path_set_timeout(dialer->path, acknowledge_ms + dialer->allowance_ms);
}

void dialer_hang_up(struct dialer *dialer)
{
    bool was_up = dialer->state == DIALER_UP;
    retry_later(dialer);
    if (was_up)
        dialer->options->down(dialer->owner);
}

/* ---- what the channel reports ---------------------------------------------------------------- */

static void begin_handshake(struct dialer *dialer, int fd)
{
    dialer->path = tcp_path_of(fd);
    dialer->allowance_ms = 0;
    dialer_measure(dialer);
    wait_in(dialer, DIALER_GREETING, dialer->options->handshake_ms + dialer->allowance_ms);
}

static void set_up(struct dialer *dialer)
{
    dialer->state = DIALER_UP;
    dialer->retry_ms = dialer->options->retry_ms;
    dialer->unproven = 0;
    /* Undo the increment in connect_to, so that the next attempt starts with this working
     * address. */
    dialer->attempts--;
    dialer->options->up(dialer->owner);
}

static void on_event(void *owner, enum channel_event event, int fd)
{
    struct dialer *dialer = owner;
    if (event == CHANNEL_CONNECTED)
        begin_handshake(dialer, fd);
    else if (event == CHANNEL_READY)
        set_up(dialer);
    else if (event == CHANNEL_KEY_REJECTED)
        dialer->is_rejected = true;
}

/* Returns true if the server seems to have aborted the handshake because of a wrong CURVE key. A
 * server aborts immediately if a key is wrong, so an early abort counts as a key problem. A frozen
 * server also aborts, but only at its handshake timeout, which is one second in older server
 * versions. OBJECTION_MS is just below that timeout. */
static bool has_objected(const struct dialer *dialer)
{
    bool is_early = clock_now_ms() - dialer->began_ms < OBJECTION_MS + dialer->allowance_ms / 2;
    return dialer->state == DIALER_GREETING && (is_early || dialer->is_rejected);
}

/* Called when the connection has ended, or when the attempt to connect has failed. */
static void on_settled(void *owner)
{
    struct dialer *dialer = owner;
    bool is_unproven = has_objected(dialer) && dialer->options->unproven != NULL;
    uint32_t times = dialer->unproven += is_unproven;
    if (is_unproven && times >= UNPROVEN_FIRST && (times & (times - 1)) == 0)
        dialer->options->unproven(dialer->owner, dialer->is_rejected);
    dialer_hang_up(dialer);
}

/* Returns true if the connection is up. Reads pending events if necessary, because a message can
 * arrive before the event that reports the successful handshake. */
static bool is_up(struct dialer *dialer)
{
    if (dialer->state != DIALER_UP)
        channel_read_events(&dialer->channel);
    return dialer->state == DIALER_UP;
}

static void on_message(void *owner, uint64_t route, struct span body)
{
    struct dialer *dialer = owner;
    if (is_up(dialer))
        dialer->options->message(dialer->owner, body);
}

static void on_ping(void *owner, uint64_t route)
{
    struct dialer *dialer = owner;
    if (is_up(dialer))
        dialer->options->ping(dialer->owner);
}

/* ---- attempts -------------------------------------------------------------------------------- */

static enum err set_keys(const struct dialer *dialer)
{
    void *socket = dialer->channel.socket;
    int rc = zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, dialer->server_key, KEY_SIZE);
    rc |= zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, dialer->keys->public_key, KEY_SIZE);
    rc |= zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, dialer->keys->secret_key, KEY_SIZE);
    return rc == 0 ? ERR_NONE : ERR_SYSTEM;
}

static enum err connect_to(struct dialer *dialer, const struct address *address)
{
    dialer->attempts++;
    dialer->address = *address;
    dialer->began_ms = clock_now_ms();
    dialer->is_rejected = false;
    TRY(channel_open(&dialer->channel, dialer->loop, false, &dialer->handlers, dialer));
    if (dialer->keys != NULL)
        TRY(set_keys(dialer));
    channel_set_option(&dialer->channel, ZMQ_TCP_MAXRT, (int)dialer->options->acknowledge_ms);
    TRY(channel_connect(&dialer->channel, address));
    wait_in(dialer, DIALER_CONNECTING, dialer->options->connect_ms);
    return ERR_NONE;
}

static enum err begin_attempt(struct dialer *dialer)
{
    struct address address;
    if (address_parse(dialer->endpoint, false, &address) == ERR_NONE)
        return connect_to(dialer, &address);
    dialer->lookup = address_lookup_open(dialer->endpoint);
    if (dialer->lookup == NULL)
        return ERR_SYSTEM;
    wait_in(dialer, DIALER_RESOLVING, LOOKUP_POLL_MS);
    return ERR_NONE;
}

/* Polls the name lookup, and connects once it is done. If the name has several addresses,
 * successive attempts cycle through them. */
static enum err check_lookup(struct dialer *dialer)
{
    struct address found[ADDRESSES_MAX];
    uint32_t count;
    enum err err = address_lookup_result(dialer->lookup, found, &count);
    if (err == ERR_BUSY) {
        wait_in(dialer, DIALER_RESOLVING, 4 * LOOKUP_POLL_MS);
        return ERR_NONE;
    }
    const char *failure = err != ERR_NONE ? address_lookup_reason(dialer->lookup) : NULL;
    if (failure != NULL && failure != dialer->lookup_failure)
        log_warn("lookup_failed", kv_text("endpoint", dialer->endpoint),
                 kv_text("reason", failure));
    dialer->lookup_failure = failure;
    address_lookup_close(dialer->lookup);
    dialer->lookup = NULL;
    TRY(err);
    return connect_to(dialer, &found[dialer->attempts % count]);
}

/* Called when the connect or handshake timer expires. Reads pending events first, because the
 * awaited event may have arrived while this process was paused. Returns ERR_TIMEOUT if the state is
 * still unchanged. */
static enum err check_progress(struct dialer *dialer)
{
    enum dialer_state before = dialer->state;
    channel_read_events(&dialer->channel);
    return dialer->state == before ? ERR_TIMEOUT : ERR_NONE;
}

static void on_timer(void *owner)
{
    struct dialer *dialer = owner;
    enum err err = ERR_NONE;
    if (dialer->state == DIALER_WAITING)
        err = begin_attempt(dialer);
    else if (dialer->state == DIALER_RESOLVING)
        err = check_lookup(dialer);
    else if (dialer->state != DIALER_UP)
        err = check_progress(dialer);
    if (err != ERR_NONE)
        retry_later(dialer);
}

enum err dialer_open(struct dialer *dialer, struct loop *loop, const char *endpoint,
                     const struct keys *keys, const uint8_t *server_key,
                     const struct dialer_options *options, void *owner)
{
    struct address address;
    assert(dialer->state == DIALER_CLOSED);
    enum err err = address_parse(endpoint, false, &address);
    if (err != ERR_NONE && err != ERR_NOT_FOUND)
        return ERR_CONFIG;
    *dialer = (struct dialer){.state = DIALER_WAITING,
                              .handlers = {on_message, options->ping != NULL ? on_ping : NULL,
                                           on_event, on_settled, options->read_ahead},
                              .loop = loop,
                              .options = options,
                              .owner = owner,
                              .endpoint = endpoint,
                              .keys = keys,
                              .server_key = server_key,
                              .retry_ms = options->retry_ms};
    dialer->timer = loop_add_timer(loop, 0, 0, on_timer, dialer);
    return ERR_NONE;
}

void dialer_close(struct dialer *dialer, bool lingers)
{
    if (dialer->state == DIALER_CLOSED)
        return;
    channel_close(&dialer->channel, lingers);
    address_lookup_close(dialer->lookup);
    loop_remove(dialer->loop, dialer);
    *dialer = (struct dialer){0};
}
