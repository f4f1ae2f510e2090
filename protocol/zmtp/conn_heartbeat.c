/* conn_heartbeat.c - pings a connection that is up, and ends it after a silence in which no bytes
 * were travelling. */
#include "protocol/zmtp/conn.h"

#include "common/clock.h"
#include "protocol/zmtp/zmtp_frame.h"

enum {
    SAMPLE_BYTES_MIN = 2048, /* fewer cannot keep a link busy */
    PROBE_SHARED_MS = 100,
};

static bool is_resting(const struct conn *conn)
{
    return conn->is_quiet && conn->unsent == 0 && !conn->is_arriving;
}

static uint32_t interval_ms(const struct conn *conn)
{
    const struct zmtp_socket_handlers *handlers = conn->socket->handlers;
    return is_resting(conn) ? handlers->quiet_ms : handlers->heartbeat_ms;
}

/* A peer that only receives must still be heard: nodes of earlier releases cannot see that their
 * bytes are travelling. These pings also keep the round trip of a busy connection up to date. */
static uint64_t ping_due_ms(const struct conn *conn)
{
    uint64_t due_ms = max_u64(conn->heard_ms, conn->pinged_ms) + interval_ms(conn);
    if (conn->pinged_ms > conn->heard_ms)
        due_ms = conn->pinged_ms + conn->socket->handlers->heartbeat_ms;
    if (!conn->accepted && !is_resting(conn) && conn->moved_ms > conn->pinged_ms)
        due_ms = min_u64(due_ms, conn->pinged_ms + 2 * (uint64_t)interval_ms(conn));
    return due_ms;
}

/* A peer that does not take what we have for it occupies memory, so it gets less time than one
 * whose bytes may be in a proxy. */
static uint64_t end_due_ms(const struct conn *conn)
{
    const struct zmtp_socket_handlers *handlers = conn->socket->handlers;
    uint64_t buffered_ms = handlers->expects_proxies ? conn->motion.buffered_ms : 0;
    if (conn->unsent > 0)
        buffered_ms = min_u64(buffered_ms, conn->heard_ms + KEEPALIVE_TIMEOUT_MS);
    uint64_t asked_ms = conn->heard_ms + interval_ms(conn) - handlers->heartbeat_ms;
    return max_u64(asked_ms, buffered_ms) + handlers->silence_ms +
           motion_allowance_ms(&conn->motion);
}

static bool needs_sample(const struct conn *conn)
{
    const struct motion *motion = &conn->motion;
    return conn->is_arriving ||
           motion->written + conn->unsent >= motion->acknowledged + SAMPLE_BYTES_MIN;
}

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

/* Ticks are rounded up to eighths of the heartbeat, so that many connections share one. */
void conn_heartbeat_schedule(struct conn *conn, uint64_t now_ms)
{
    uint32_t heartbeat_ms = conn->socket->handlers->heartbeat_ms, grid_ms = heartbeat_ms / 8 + 1;
    uint64_t due_ms = ping_due_ms(conn);
    if (needs_sample(conn))
        due_ms = min_u64(due_ms, now_ms + (conn->accepted ? heartbeat_ms : grid_ms));
    if (conn->kept > 0)
        due_ms = min_u64(due_ms, now_ms + heartbeat_ms);
    due_ms = (due_ms + grid_ms - 1) / grid_ms * grid_ms;
    if (!conn->is_paused)
        due_ms = min_u64(due_ms, end_due_ms(conn));
    conn_timers_set(conn, max_u64(due_ms, now_ms + 1));
}

void conn_heartbeat_tick(struct conn *conn, uint64_t now_ms)
{
    if (!conn->zmtp.knows_ping && !conn->blocked)
        conn->heard_ms = now_ms; /* it owes no reply; see conn_keep_alive */
    if (needs_sample(conn))
        sample(conn, now_ms);
    if (now_ms >= end_due_ms(conn) && !conn->is_paused) {
        conn_end(conn, ERR_TIMEOUT);
        return;
    }
    if (now_ms >= conn->moved_ms + conn->socket->handlers->heartbeat_ms)
        conn_free_buffers(conn);
    if (now_ms >= ping_due_ms(conn) && zmtp_waiting(&conn->zmtp).size == 0)
        ping(conn, now_ms);
    else if (now_ms >= ping_due_ms(conn)) /* pings would pile up if the peer does not read */
        conn->pinged_ms = now_ms;
    conn_heartbeat_schedule(conn, now_ms);
}

void conn_heartbeat_on_pong(struct conn *conn)
{
    uint32_t round_trip_ms = (uint32_t)conn->received_ms - conn->zmtp.pong;
    conn->zmtp.has_pong = false;
    if (round_trip_ms > conn->received_ms - conn->began_ms)
        return; /* not a stamp of ours */
    conn->confirmed_ms = conn->received_ms - round_trip_ms;
    motion_note_round_trip(&conn->motion, round_trip_ms);
    if (conn->confirmed_ms >= conn->written_ms)
        conn->motion.buffered_ms = 0;
}

uint64_t conn_probe(struct conn *conn, uint64_t now_ms)
{
    if (conn->up && now_ms >= conn->probed_ms + PROBE_SHARED_MS) {
        conn->probed_ms = now_ms;
        ping(conn, now_ms);
    }
    return conn->probed_ms;
}

void conn_set_quiet(struct conn *conn, bool is_quiet)
{
    if (conn->is_quiet == is_quiet || !conn->up)
        return;
    uint64_t now_ms = clock_now_ms();
    conn_wake(conn, now_ms);
    conn->is_quiet = is_quiet;
    conn_heartbeat_schedule(conn, now_ms);
}

void conn_wake(struct conn *conn, uint64_t now_ms)
{
    if (is_resting(conn))
        conn->heard_ms =
            max_u64(conn->heard_ms, sub_or_zero(now_ms, conn->socket->handlers->heartbeat_ms));
}
