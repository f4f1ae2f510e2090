/* conn_publish.c - sends to a subscriber, which loses messages instead of delaying anyone else. */
#include "protocol/zmtp/conn.h"

#include "common/clock.h"
#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

enum {
    WAITING_MAX = 1 << 20,  /* for one subscriber */
    QUEUED_MAX = 64 << 20,  /* for all; a group may use as much as remains free */
    KERNEL_MAX = 128 << 10, /* that the kernel keeps beyond what is in flight */
    SHORT_BYTES = 2048,     /* always sent to a subscriber for which nothing waits */
    FLUSH_BYTES = 16 << 10,
    BURST_US = 400000, /* a group may use its share of this much time without a pause */
};

static bool has_room(const struct conn *conn, size_t size)
{
    return conn->waiting < WAITING_MAX &&
           conn->group->queued + size <= sub_or_zero(QUEUED_MAX, conn->socket->queued);
}

/* One turn of the loop can bring more than the queue holds, even for a subscriber that is fast. */
static bool make_room(struct conn *conn, size_t size)
{
    if (!conn->blocked && (conn->waiting >= FLUSH_BYTES || !has_room(conn, size)))
        conn_flush(conn);
    return has_room(conn, size) || (conn->waiting == 0 && size <= SHORT_BYTES);
}

static void append(struct conn *conn, struct span frame, bool more)
{
    enum err err = zmtp_frame_append(&conn->zmtp, frame, more);
    assert(err == ERR_NONE); /* its memory is not soft */
    conn_flush_later(conn);
}

void conn_publish_welcome(struct conn *conn, struct span frame)
{
    static const int kernel_max = KERNEL_MAX; /* fails for ipc://, whose buffer is small */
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
