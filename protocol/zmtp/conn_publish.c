/* conn_publish.c - sends messages to a subscriber. Messages for a slow subscriber are dropped, so
 * that it does not delay anyone else. */
#include "protocol/zmtp/conn.h"

#include "common/clock.h"
#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

enum {
    WAITING_MAX = 1 << 20, /* bytes queued for one subscriber */
    /* The limit on the bytes queued for all subscribers. A group of connections may queue no more
     * than what is still free, so one group gets at most half. */
    QUEUED_MAX = 64 << 20,
    KERNEL_MAX = 128 << 10, /* unsent bytes that the kernel buffers, beyond those in flight */
    SHORT_BYTES = 2048,     /* a message up to this size is always sent if the queue is empty */
    FLUSH_BYTES = 16 << 10,
    /* In one burst, a group may use as much CPU time as its share allows over this period. */
    BURST_US = 400000,
};

static bool has_room(const struct conn *conn, size_t size)
{
    return conn->waiting < WAITING_MAX &&
           conn->group->queued + size <= sub_or_zero(QUEUED_MAX, conn->socket->queued);
}

/* Returns true if a message of `size` bytes may be queued. Flushes first if necessary, because one
 * iteration of the event loop can produce more than the queue holds, even for a fast subscriber. */
static bool make_room(struct conn *conn, size_t size)
{
    if (!conn->blocked && (conn->waiting >= FLUSH_BYTES || !has_room(conn, size)))
        conn_flush(conn);
    return has_room(conn, size) || (conn->waiting == 0 && size <= SHORT_BYTES);
}

static void append(struct conn *conn, struct span frame, bool more)
{
    enum err err = zmtp_frame_append(&conn->zmtp, frame, more);
    /* For this buffer, running out of memory ends the process instead of returning an error. */
    assert(err == ERR_NONE);
    conn_flush_later(conn);
}

void conn_publish_welcome(struct conn *conn, struct span frame)
{
    /* Setting this option fails for ipc://, whose buffer is small anyway. */
    static const int kernel_max = KERNEL_MAX;
    setsockopt(conn->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kernel_max, sizeof kernel_max);
    append(conn, frame, false);
}

bool conn_publish(struct conn *conn, struct span topic, struct span body)
{
    if (!make_room(conn, body.size))
        return false;
    append(conn, topic, true);
    append(conn, body, false);
    return true;
}

bool conn_publish_in_share(struct conn *conn, struct span topic, struct span body)
{
    struct conn_group *group = conn->group;
    uint64_t began_us = clock_now_us();
    if (group->publish_paid_us > began_us + BURST_US || !conn_publish(conn, topic, body))
        return false;
    if (group->cpu_percent > 0)
        group->publish_paid_us = max_u64(group->publish_paid_us, began_us) +
                                 (clock_now_us() - began_us) * 100 / group->cpu_percent;
    return true;
}
