/* conn_connect.c - connections that we open: look up the name, connect, and repeat if that fails.
 */
#include "protocol/zmtp/conn.h"

#include "common/clock.h"

#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>

enum { LOOKUP_MS = 20 };

static void connect_to(struct conn *conn, const struct address *address)
{
    conn->tries++;
    conn->fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (conn->fd < 0) {
        conn_end(conn, ERR_SYSTEM);
        return;
    }
    conn->state = CONN_CONNECTING;
    conn->began_ms = clock_now_ms();
    int rc = connect(conn->fd, (const struct sockaddr *)&address->at, address->size);
    if (rc != 0 && errno != EINPROGRESS) {
        conn->failure = strerrordesc_np(errno);
        conn_end(conn, ERR_CLOSED);
        return;
    }
    conn_watch(conn, EPOLL_CTL_ADD, EPOLLOUT);
    if (rc == 0) /* ipc:// */
        conn_on_connected(conn);
    else
        conn_schedule_tick(conn->socket, conn->began_ms + conn->socket->handlers->handshake_ms);
}

void conn_try_connect(struct conn *conn)
{
    struct address address;
    enum err err = address_parse(conn->endpoint, false, &address);
    if (err == ERR_NONE) {
        connect_to(conn, &address);
        return;
    }
    conn->lookup = address_lookup_open(conn->endpoint);
    if (conn->lookup == NULL) {
        conn_retry_later(conn);
        return;
    }
    conn->state = CONN_LOOKUP;
    conn->due_ms = clock_now_ms() + LOOKUP_MS / 4;
    conn_schedule_tick(conn->socket, conn->due_ms);
}

/* A name with several addresses is tried address by address. */
void conn_check_lookup(struct conn *conn)
{
    struct address found[ADDRESSES_MAX];
    uint32_t count;
    enum err err = address_lookup_result(conn->lookup, found, &count);
    if (err == ERR_BUSY) {
        conn->due_ms = clock_now_ms() + LOOKUP_MS;
        conn_schedule_tick(conn->socket, conn->due_ms);
        return;
    }
    address_lookup_close(conn->lookup);
    conn->lookup = NULL;
    if (err == ERR_NONE) {
        connect_to(conn, &found[conn->tries % count]);
        return;
    }
    conn->failure = "unknown host";
    conn_end(conn, err);
}

/* A connection to a free port of this machine may get that very port as its own: it is then
 * connected to itself, and nobody can listen there any more. */
static bool is_connected_to_itself(int fd)
{
    struct address own = {.size = sizeof own.at}, peer = {.size = sizeof peer.at};
    return getsockname(fd, (struct sockaddr *)&own.at, &own.size) == 0 &&
           getpeername(fd, (struct sockaddr *)&peer.at, &peer.size) == 0 && own.size == peer.size &&
           memcmp(&own.at, &peer.at, own.size) == 0;
}

void conn_on_connected(struct conn *conn)
{
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0 ||
        is_connected_to_itself(conn->fd)) {
        conn->failure = strerrordesc_np(error != 0 ? error : ECONNREFUSED);
        conn_end(conn, ERR_CLOSED);
        return;
    }
    conn_watch(conn, EPOLL_CTL_MOD, EPOLLIN);
    conn_begin_handshake(conn);
}

enum err conn_connect(struct zmtp_socket *socket, struct conn *conn, const char *endpoint,
                      const uint8_t *server_key)
{
    struct address address;
    assert(conn->socket == NULL && (server_key != NULL) == (socket->keys != NULL));
    enum err err = address_parse(endpoint, false, &address);
    if (strlen(endpoint) >= sizeof conn->endpoint || (err != ERR_NONE && err != ERR_NOT_FOUND))
        return ERR_CONFIG;
    *conn = (struct conn){.socket = socket, .fd = -1, .user = conn->user};
    memcpy(conn->endpoint, endpoint, strlen(endpoint) + 1);
    if (server_key != NULL)
        memcpy(conn->server_key, server_key, KEY_SIZE);
    conn->retry_ms = socket->handlers->retry_ms;
    conn->due_ms = clock_now_ms();
    err = conn_assign_id(socket, conn);
    if (err != ERR_NONE)
        conn->socket = NULL;
    else
        conn_schedule_tick(socket, conn->due_ms);
    return err;
}
