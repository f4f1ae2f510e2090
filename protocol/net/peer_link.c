/* peer_link.c - connections to the peers in the list, and messages from them.
 *
 * A ROUTER answers every ping with a ping. It also sends one to a DEALER that understands batches
 * but sends none, which then begins to send batches and pings. A server of an earlier release never
 * sends that ping, so it gets neither. On a slow network the pings of a DEALER wait behind its
 * data, so the ROUTER also pings each peer every 1.2 s. The heartbeats of libzmq are not used:
 * they can abort the process. */
#include "protocol/net/peer_link.h"

#include "common/log.h"
#include "protocol/message.h"
#include "protocol/zmtp/zmtp_socket.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <zmq.h>

enum {
    CONNECT_MS = 2000,        /* the longest round trip; TCP repeats its SYN once in this time */
    HANDSHAKE_MAX_MS = 60000, /* for libzmq; handshakes.h ends a handshake sooner */
    ARRIVING_MS = 50,         /* on a fast network, a message takes less than this */
    HEARTBEAT_MS = 1200, /* a multiple of the other timers, so that it causes no extra wake-up */
    SILENCE_MS = 3000,   /* plus tcp_path_allowance_ms */
    REJECTIONS_TO_WARN = 32, /* servers need a few seconds to learn the key of a new one */
    RETRY_MS = 20,
    RETRY_MAX_MS = 500,
    /* Raft limits what is in flight. libzmq must not stop reading: it aborts if it then finds the
     * ZMTP PING of an earlier release on a connection that has been reset. */
    READ_AHEAD = 1 << 16,
};

/* ---- receiving ------------------------------------------------------------------------------ */

static void refuse(struct peer_link *link, const char *reason, enum err err)
{
    if (link->refused++ % 1000 == 0)
        log_warn("peer_refused", kv_text("reason", reason), kv_err(err),
                 kv_u64("count", link->refused));
}

static int slot_of_key(const struct peer_link *link, const uint8_t key[KEY_SIZE])
{
    for (uint32_t i = 0; i < link->slot_count; i++)
        if (link->peers[i].used && memcmp(link->peers[i].key, key, KEY_SIZE) == 0)
            return (int)i;
    return -1;
}

/* A peer that connects has probably just started, and waits for our connection. */
static bool is_peer_key(void *owner, const uint8_t key[KEY_SIZE])
{
    struct peer_link *link = owner;
    int slot = slot_of_key(link, key);
    if (slot >= 0)
        dialer_retry_soon(&link->peers[slot].dialer);
    if (slot >= 0 && link->zap.address[0] != '\0' && link->handlers->called != NULL)
        link->handlers->called(link->owner, (uint32_t)slot, link->zap.address);
    return slot >= 0;
}

/* False: it was refused, and logged. */
static bool decode(struct peer_link *link, struct span body, struct message *message)
{
    enum err err = message_decode(body, message);
    const struct message_info *info = message_info(message->type);
    bool fits = info->from == PROCESS_PEER || info->to == PROCESS_PEER;
    if (err != ERR_NONE)
        refuse(link, "not a message", err);
    else if (!fits)
        refuse(link, info->name, ERR_UNKNOWN_VERB);
    return err == ERR_NONE && fits;
}

/* Returns -1 if the key has left the list since the handshake. */
static int slot_of_sender(const struct peer_link *link)
{
    uint8_t key[KEY_SIZE];
    const char *user = channel_sender_property(&link->router, "User-Id");
    bool has_key =
        user != NULL && strlen(user) == KEY_TEXT_SIZE - 1 && zmq_z85_decode(key, user) != NULL;
    return has_key ? slot_of_key(link, key) : -1;
}

static void answer_ping(void *owner, uint64_t route)
{
    struct peer_link *link = owner;
    for (uint32_t i = 0; i < link->slot_count; i++)
        if (link->peers[i].route == route)
            link->peers[i].arrived_ms = link->loop->now_ms;
    channel_ping(&link->router, route);
}

static void on_routed_message(void *owner, uint64_t route, struct span body)
{
    struct peer_link *link = owner;
    struct message message;
    int slot = slot_of_sender(link);
    link->received++;
    if (slot < 0) {
        refuse(link, "the key does not belong to a peer", ERR_DENIED);
        return;
    }
    if (!link->router.is_batch && channel_route_takes_batches(route))
        answer_ping(link, route);
    if (link->peers[slot].route != route)
        link->peers[slot].incoming = tcp_path_of(channel_sender_fd(&link->router));
    link->peers[slot].route = route;
    link->peers[slot].arrived_ms = link->loop->now_ms;
    link->route = route;
    if (decode(link, body, &message))
        link->handlers->receive(link->owner, (uint32_t)slot, &message);
}

static const struct channel_handlers router_handlers = {
    .message = on_routed_message, .ping = answer_ping, .read_ahead = READ_AHEAD};

/* ---- the connections that we open ------------------------------------------------------------ */

static uint32_t slot_of(const struct peer_link_peer *peer)
{
    return (uint32_t)(peer - peer->link->peers);
}

static void on_reply(void *owner, struct span body)
{
    struct peer_link_peer *peer = owner;
    struct peer_link *link = peer->link;
    struct message message;
    link->received++;
    if (decode(link, body, &message))
        link->handlers->replied(link->owner, slot_of(peer), &message);
}

static void on_ping(void *owner)
{
    struct peer_link_peer *peer = owner;
    peer->queue.batches = true;
    peer->heard_ms = peer->link->loop->now_ms;
}

static void on_up(void *owner)
{
    struct peer_link_peer *peer = owner;
    log_info("peer_connected", kv_text("endpoint", peer->endpoint));
}

static void on_down(void *owner)
{
    struct peer_link_peer *peer = owner;
    channel_queue_close(&peer->queue);
    log_warn("peer_disconnected", kv_text("endpoint", peer->endpoint));
    peer->link->handlers->down(peer->link->owner, slot_of(peer));
}

static void on_unproven(void *owner, bool is_rejected)
{
    struct peer_link_peer *peer = owner;
    bool is_usual = is_rejected && peer->dialer.unproven < REJECTIONS_TO_WARN;
    const char *text =
        is_rejected ? "the server at this address does not list our key"
                    : "the server at this address does not have the key that is listed for it here";
    LOG_AT(
        is_usual ? LOG_INFO : LOG_WARN, "key_not_proven", kv_text("endpoint", peer->endpoint),
        kv_u64("times", peer->dialer.unproven), kv_text("text", text),
        kv_text("advice", "compare with `changeagentd --show-key` on that server and on this one"));
}

static const struct dialer_options dialer_options = {.up = on_up,
                                                     .down = on_down,
                                                     .message = on_reply,
                                                     .ping = on_ping,
                                                     .unproven = on_unproven,
                                                     .read_ahead = READ_AHEAD,
                                                     .connect_ms = CONNECT_MS,
                                                     .handshake_ms = HANDSHAKES_WAIT_MS,
                                                     .acknowledge_ms = SILENCE_MS,
                                                     .retry_ms = RETRY_MS,
                                                     .retry_max_ms = RETRY_MAX_MS};

/* Pings the peers that answer pings, and hangs up on those that have stopped. */
static void on_tick(void *owner)
{
    struct peer_link *link = owner;
    uint64_t now_ms = link->loop->now_ms;
    bool was_paused = now_ms - link->tick_ms > 2 * HEARTBEAT_MS;
    link->tick_ms = now_ms;
    for (uint32_t i = 0; i < link->slot_count; i++) {
        struct peer_link_peer *peer = &link->peers[i];
        if (channel_route_takes_batches(peer->route) && !channel_ping(&link->router, peer->route))
            peer->route = 0;
        if (peer_link_is_up(link, i))
            dialer_measure(&peer->dialer);
        if (!peer->queue.batches)
            continue;
        if (was_paused)
            peer->heard_ms = now_ms;
        if (now_ms - peer->heard_ms > SILENCE_MS + peer->dialer.allowance_ms)
            dialer_hang_up(&peer->dialer);
        else
            channel_ping(&peer->dialer.channel, 0);
    }
    channel_keep_path(&link->router);
}

/* A DEALER receives only pings and the replies of the clone check. If a send consumes their event,
 * the loop's periodic drain finds them, which saves two system calls for each peer and turn. */
static void on_push(void *owner)
{
    struct peer_link *link = owner;
    for (uint32_t i = 0; i < link->slot_count; i++)
        channel_flush(&link->peers[i].dialer.channel, &link->peers[i].queue);
    channel_end_turn(&link->router);
}

/* ---- peers ---------------------------------------------------------------------------------- */

enum err peer_link_set(struct peer_link *link, uint32_t slot, const uint8_t key[KEY_SIZE],
                       const char *endpoint)
{
    assert(slot < PEER_LINK_PEERS_MAX);
    struct peer_link_peer *peer = &link->peers[slot];
    bool same_key = peer->used && memcmp(peer->key, key, KEY_SIZE) == 0;
    if (same_key && strcmp(peer->endpoint, endpoint) == 0)
        return ERR_NONE;
    if (strlen(endpoint) >= sizeof peer->endpoint)
        return ERR_LIMIT;
    dialer_close(&peer->dialer, false);
    channel_queue_close(&peer->queue);
    peer->used = true;
    peer->link = link;
    if (link->slot_count <= slot)
        link->slot_count = slot + 1;
    memcpy(peer->key, key, KEY_SIZE);
    snprintf(peer->endpoint, sizeof peer->endpoint, "%s", endpoint);
    if (*endpoint == '\0')
        return ERR_NONE;
    enum err err = dialer_open(&peer->dialer, link->loop, peer->endpoint, &link->keys, peer->key,
                               &dialer_options, peer);
    if (err != ERR_NONE)
        log_error("peer_not_reachable", kv_text("endpoint", endpoint), kv_err(err));
    return err;
}

bool peer_link_is_up(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].dialer.state == DIALER_UP;
}

const char *peer_link_peer_endpoint(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].endpoint;
}

bool peer_link_is_resolving(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].dialer.state == DIALER_RESOLVING;
}

bool peer_link_is_greeting(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].dialer.state == DIALER_GREETING;
}

uint32_t peer_link_round_trip_ms(const struct peer_link *link, uint32_t slot)
{
    return tcp_path_round_trip_ms(link->peers[slot].dialer.path);
}

/* A release without batches sends the heartbeats of libzmq, which are bytes without a message. */
bool peer_link_is_receiving(const struct peer_link *link, uint32_t slot)
{
    const struct peer_link_peer *peer = &link->peers[slot];
    uint64_t since_message_ms = link->loop->now_ms - peer->arrived_ms;
    struct tcp_path_facts facts;
    return channel_route_takes_batches(peer->route) && since_message_ms > ARRIVING_MS &&
           tcp_path_read(peer->incoming, &facts) && facts.quiet_ms <= PEER_LINK_RECENT_MS &&
           facts.quiet_ms + ARRIVING_MS < since_message_ms;
}

void peer_link_peer_address(const struct peer_link *link, uint32_t slot,
                            char text[ADDRESS_TEXT_MAX])
{
    address_print(&link->peers[slot].dialer.address, text);
}

void peer_link_send(struct peer_link *link, uint32_t slot, const struct message *message)
{
    assert(slot < PEER_LINK_PEERS_MAX);
    struct peer_link_peer *peer = &link->peers[slot];
    if (peer->endpoint[0] == '\0')
        return;
    bool was_sent = peer_link_is_up(link, slot) &&
                    channel_send(&peer->dialer.channel, &peer->queue, message) == ERR_NONE;
    link->sent += was_sent;
    link->dropped += !was_sent;
}

bool peer_link_reply(struct peer_link *link, uint64_t route, const struct message *message)
{
    return channel_reply(&link->router, route, message);
}

/* ---- opening -------------------------------------------------------------------------------- */

static enum err open_router(struct peer_link *link)
{
    struct channel *router = &link->router;
    TRY(zap_open(&link->zap, link->loop, link->loop->context, is_peer_key, link));
    TRY(channel_open(router, link->loop, true, &router_handlers, link));
    TRY(zap_protect(router->socket, ZAP_PEER));
    TRY(zap_watch_open(&link->watch, link->loop, link->loop->context, router->socket, "peers"));
    link->watch.zap = &link->zap;
    channel_set_option(router, ZMQ_HANDSHAKE_IVL, HANDSHAKE_MAX_MS);
    channel_set_option(router, ZMQ_TCP_KEEPALIVE, 1); /* ends the connections of vanished peers */
    channel_set_option(router, ZMQ_TCP_KEEPALIVE_IDLE, KEEPALIVE_IDLE_S);
    channel_set_option(router, ZMQ_TCP_KEEPALIVE_INTVL, KEEPALIVE_INTERVAL_S);
    channel_set_option(router, ZMQ_TCP_KEEPALIVE_CNT, KEEPALIVE_PROBES);
    channel_set_option(router, ZMQ_TCP_MAXRT, KEEPALIVE_TIMEOUT_MS);
    channel_set_option(router, ZMQ_CURVE_SERVER, 1);
    int rc = zmq_setsockopt(router->socket, ZMQ_CURVE_SECRETKEY, link->keys.secret_key, KEY_SIZE);
    return rc == 0 ? ERR_NONE : ERR_SYSTEM;
}

enum err peer_link_open(struct peer_link *link, struct loop *loop, const struct keys *keys,
                        const char *listen, const struct peer_link_handlers *handlers, void *owner)
{
    assert(link->loop == NULL);
    link->loop = loop;
    link->handlers = handlers;
    link->owner = owner;
    link->keys = *keys;
    loop_acquire_context(loop);
    loop_add_timer(loop, HEARTBEAT_MS, HEARTBEAT_MS, on_tick, link);
    loop_add_push(loop, on_push, link);
    TRY(open_router(link));
    enum err err = channel_listen(&link->router, listen);
    if (err != ERR_NONE) {
        log_error("listen_failed", kv_text("endpoint", listen), kv_text("text", strerror(errno)));
        return err;
    }
    handshakes_open(&link->handshakes, loop, link->router.bound.fd);
    link->watch.handshakes = &link->handshakes;
    return ERR_NONE;
}

void peer_link_close(struct peer_link *link)
{
    if (link->loop == NULL)
        return;
    for (uint32_t i = 0; i < link->slot_count; i++) {
        dialer_close(&link->peers[i].dialer, true);
        channel_queue_close(&link->peers[i].queue);
    }
    zap_watch_close(&link->watch);
    handshakes_close(&link->handshakes);
    channel_close(&link->router, true);
    zap_close(&link->zap);
    loop_remove(link->loop, link);
    loop_release_context(link->loop);
    keys_close(&link->keys);
    *link = (struct peer_link){0};
}

const char *peer_link_endpoint(const struct peer_link *link, char text[PEER_LINK_ENDPOINT_MAX])
{
    snprintf(text, PEER_LINK_ENDPOINT_MAX, "%s", link->router.bound.text);
    return text;
}
