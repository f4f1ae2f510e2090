/* peer_link.c - connections to the peers in the list, and messages from them. */
#include "protocol/net/peer_link.h"

#include "common/log.h"
#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

enum {
    HANDSHAKE_MS = 1000, /* a peer that does not know our key yet does not reply: try again soon */
    HEARTBEAT_MS = 1000,
    SILENCE_MS = 3000,
    RETRY_MS = 20,
    RETRY_MAX_MS = 500,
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
    for (uint32_t i = 0; i < PEER_LINK_PEERS_MAX; i++)
        if (link->peers[i].used && memcmp(link->peers[i].key, key, KEY_SIZE) == 0)
            return (int)i;
    return -1;
}

static bool is_peer_key(void *owner, const uint8_t key[KEY_SIZE])
{
    return slot_of_key(owner, key) >= 0;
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

/* The key may have left the list since the handshake. */
static void on_message(void *owner, struct conn *from, const struct zmtp_message *frames)
{
    struct peer_link *link = owner;
    struct message message;
    int slot = slot_of_key(link, from->zmtp.curve.peer_key);
    link->received++;
    if (slot < 0)
        refuse(link, "a key that is no peer's", ERR_DENIED);
    else if (frames->count != 1)
        refuse(link, "wrong number of frames", ERR_BAD_MESSAGE);
    else if (decode(link, frames->frames[0], &message)) {
        link->route = from->id;
        if (from->accepted)
            link->handlers->receive(link->owner, (uint32_t)slot, &message);
        else
            link->handlers->replied(link->owner, (uint32_t)slot, &message);
    }
}

static uint32_t slot_of_conn(const struct peer_link *link, const struct conn *conn)
{
    return (uint32_t)((const struct peer_link_peer *)conn->user - link->peers);
}

static void on_up(void *owner, struct conn *conn)
{
    if (!conn->accepted)
        log_info("peer_connected", kv_text("endpoint", conn->endpoint));
}

static void on_down(void *owner, struct conn *conn, enum err err)
{
    struct peer_link *link = owner;
    if (conn->accepted)
        return;
    log_info("peer_disconnected", kv_text("endpoint", conn->endpoint));
    link->handlers->down(link->owner, slot_of_conn(link, conn));
}

static void on_unproven(void *owner, struct conn *conn, bool is_theirs)
{
    log_warn(
        "key_not_proven", kv_text("endpoint", conn->endpoint), kv_u64("times", conn->unproven),
        kv_text("text", is_theirs ? "who answers there has not the key that is listed for it here"
                                  : "who answers there does not list our key"),
        kv_text("advice", "compare with `changeagentd --show-key` of that server and of this"));
}

static const struct zmtp_options accept_options = {
    .type = "ROUTER", .listens = true, .frame_max = FRAME_BYTES_MAX, .allow = is_peer_key};
static const struct zmtp_options connect_options = {.type = "DEALER", .frame_max = FRAME_BYTES_MAX};
static const struct zmtp_socket_handlers zmtp_socket_handlers = {
    .name = "peers",
    .accept_options = &accept_options,
    .connect_options = &connect_options,
    .waiting_max = MiB(64),
    .handshake_ms = HANDSHAKE_MS,
    .heartbeat_ms = HEARTBEAT_MS,
    .silence_ms = SILENCE_MS,
    .retry_ms = RETRY_MS,
    .retry_max_ms = RETRY_MAX_MS,
    .message = on_message,
    .up = on_up,
    .down = on_down,
    .unproven = on_unproven,
};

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
    conn_close(&peer->conn);
    peer->used = true;
    peer->conn.user = peer;
    memcpy(peer->key, key, KEY_SIZE);
    snprintf(peer->endpoint, sizeof peer->endpoint, "%s", endpoint);
    if (*endpoint == '\0')
        return ERR_NONE;
    enum err err = conn_connect(&link->socket, &peer->conn, endpoint, key);
    if (err != ERR_NONE)
        log_error("peer_not_reachable", kv_text("endpoint", endpoint), kv_err(err));
    return err;
}

bool peer_link_is_up(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].conn.up;
}

const char *peer_link_peer_endpoint(const struct peer_link *link, uint32_t slot)
{
    return link->peers[slot].endpoint;
}

static bool send_on(struct conn *conn, const struct message *message)
{
    if (conn == NULL || conn_check_writable(conn) != ERR_NONE)
        return false;
    message_encode(message, zmtp_frame_begin(&conn->zmtp));
    enum err err = zmtp_frame_end(&conn->zmtp, false);
    assert(err == ERR_NONE); /* its memory is not soft */
    conn_flush_later(conn);
    return true;
}

void peer_link_send(struct peer_link *link, uint32_t slot, const struct message *message)
{
    assert(slot < PEER_LINK_PEERS_MAX);
    struct peer_link_peer *peer = &link->peers[slot];
    if (peer->endpoint[0] == '\0')
        return;
    bool was_sent = send_on(&peer->conn, message);
    link->sent += was_sent;
    link->dropped += !was_sent;
}

void peer_link_flush(struct peer_link *link)
{
    zmtp_socket_flush(&link->socket);
}

bool peer_link_reply(struct peer_link *link, uint64_t route, const struct message *message)
{
    return send_on(conn_find(&link->socket, route), message);
}

/* ---- opening -------------------------------------------------------------------------------- */

enum err peer_link_open(struct peer_link *link, struct loop *loop, const struct keys *keys,
                        const char *listen, const struct peer_link_handlers *handlers, void *owner)
{
    assert(link->handlers == NULL);
    link->handlers = handlers;
    link->owner = owner;
    link->keys = *keys;
    TRY(zmtp_socket_open(&link->socket, &zmtp_socket_handlers, &link->keys, loop, link));
    enum err err = zmtp_socket_listen(&link->socket, listen);
    if (err != ERR_NONE)
        log_error("listen_failed", kv_text("endpoint", listen), kv_text("text", strerror(errno)));
    return err;
}

void peer_link_close(struct peer_link *link)
{
    zmtp_socket_close(&link->socket);
    keys_close(&link->keys);
    *link = (struct peer_link){0};
}

const char *peer_link_endpoint(const struct peer_link *link, char text[PEER_LINK_ENDPOINT_MAX])
{
    zmtp_socket_endpoint(&link->socket, text);
    return text;
}
