/* conn_heartbeat.c - pings a connection that is up, and ends it after a silence in which no bytes
 * were travelling. */
#include "protocol/zmtp/conn.h"

#include "protocol/zmtp/zmtp_frame.h"

#include <sys/ioctl.h>

enum { PROBE_SHARED_MS = 100, SILENT_MS = 30000 };

static void sample(struct conn *conn, uint64_t now_ms)
{
    struct tcp_sample counters;
    if (!tcp_sample_read(conn->fd, &counters)) {
        conn->motion.acknowledged = conn->motion.written;
        return;
    }
    if (motion_is_sending(&conn->motion, &counters, conn->unsent))
        conn->heard_ms = conn->moved_ms = conn->uploaded_ms = now_ms;
    if (motion_is_receiving(&conn->motion, &counters) && conn->is_arriving)
        conn->heard_ms = conn->moved_ms = now_ms;
}

static void ping(struct conn *conn, uint64_t now_ms)
{
    conn->pinged_ms = now_ms;
    zmtp_ping_stamped(&conn->zmtp, (uint32_t)now_ms);
    conn_flush_later(conn);
}

/* Returns true if the connection stays although its silence is over. A peer whose kernel has taken
 * everything is frozen or overloaded. A new connection would not help, and the handshakes of a
 * whole fleet would keep it overloaded. */
static bool stays_while_silent(struct conn *conn, uint64_t now_ms)
{
    struct tcp_sample counters;
    int unread = 0;
    if (conn->accepted)
        return ioctl(conn->fd, FIONREAD, &unread) == 0 && unread > 0; /* the delay is ours */
    conn->is_silent = conn->socket->is_patient && !conn->is_arriving && conn->unsent == 0 &&
                      now_ms < conn_silence_end_due_ms(conn) + SILENT_MS &&
                      tcp_sample_read(conn->fd, &counters) && counters.unacknowledged == 0;
    return conn->is_silent;
}

void conn_heartbeat_tick(struct conn *conn, uint64_t now_ms)
{
    if (!conn->zmtp.knows_ping && !conn->blocked)
        conn->heard_ms = now_ms; /* it owes no reply; see conn_keep_alive */
    if (conn_silence_needs_sample(conn))
        sample(conn, now_ms);
    uint64_t ping_ms = conn_silence_ping_due_ms(conn);
    /* A PING that is due for other reasons than the silence takes no time from the peer. */
    uint64_t ask_ms = max_u64(ping_ms, conn->heard_ms + conn->socket->handlers->heartbeat_ms);
    if (conn->pinged_ms <= conn->heard_ms && now_ms > ask_ms) /* we are late, not the peer */
        conn->heard_ms = min_u64(conn->heard_ms + (now_ms - ask_ms), now_ms - 1);
    if (now_ms >= conn_silence_end_due_ms(conn) && !conn->is_paused) {
        if (stays_while_silent(conn, now_ms))
            conn_timers_set(conn, now_ms + conn->socket->handlers->heartbeat_ms);
        else
            conn_end(conn, ERR_TIMEOUT);
        return;
    }
    if (now_ms >= conn->moved_ms + conn->socket->handlers->heartbeat_ms)
        conn_free_buffers(conn);
    if (now_ms >= ping_ms && zmtp_unsent(&conn->zmtp) == 0)
        ping(conn, now_ms);
    else if (now_ms >= ping_ms) /* pings would pile up if the peer does not read */
        conn->pinged_ms = now_ms;
    conn_silence_schedule(conn, now_ms);
}

uint64_t conn_probe(struct conn *conn, uint64_t now_ms)
{
    if (conn->up && now_ms >= conn->probed_ms + PROBE_SHARED_MS) {
        conn->probed_ms = now_ms;
        ping(conn, now_ms);
    }
    return conn->probed_ms;
}
