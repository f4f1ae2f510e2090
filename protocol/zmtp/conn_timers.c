/* conn_timers.c - a binary heap of a socket's connections, ordered by the time at which each
 * connection's timer is due. When the socket's timer fires, only the due connections are visited.
 * Element N of the heap is stored in conn_slots(socket)[N].timed. */
#include "protocol/zmtp/conn.h"

#include "common/clock.h"

struct conn_slot *conn_slots(const struct zmtp_socket *socket)
{
    return (struct conn_slot *)(void *)socket->slots.data;
}

void conn_schedule_tick(struct zmtp_socket *socket, uint64_t at_ms)
{
    if (at_ms >= socket->due_ms)
        return;
    socket->due_ms = at_ms;
    uint64_t now_ms = clock_now_ms();
    if (socket->loop != NULL)
        loop_move_timer(socket->loop, socket->timer, at_ms > now_ms ? at_ms - now_ms : 0);
}

static struct conn *at_position(const struct zmtp_socket *socket, uint32_t position)
{
    return conn_slots(socket)[position].timed;
}

static void place(struct conn *conn, uint32_t position)
{
    conn_slots(conn->socket)[position].timed = conn;
    conn->timer_position = position;
}

static void move_up(struct conn *conn, uint32_t position)
{
    for (; position > 0; position = (position - 1) / 2) {
        struct conn *parent = at_position(conn->socket, (position - 1) / 2);
        if (parent->tick_ms <= conn->tick_ms)
            break;
        place(parent, position);
    }
    place(conn, position);
}

/* Moves the hole left by a removed element from `position` down to a leaf, and returns the leaf's
 * position. */
static uint32_t move_gap_down(const struct zmtp_socket *socket, uint32_t position)
{
    for (uint32_t child; (child = 2 * position + 1) < socket->timed_count; position = child) {
        if (child + 1 < socket->timed_count &&
            at_position(socket, child + 1)->tick_ms < at_position(socket, child)->tick_ms)
            child++;
        place(at_position(socket, child), position);
    }
    return position;
}

void conn_timers_set(struct conn *conn, uint64_t at_ms)
{
    if (conn->is_timed && conn->tick_ms <= at_ms)
        return;
    uint32_t position = conn->is_timed ? conn->timer_position : conn->socket->timed_count++;
    conn->is_timed = true;
    conn->tick_ms = at_ms;
    move_up(conn, position);
    conn_schedule_tick(conn->socket, at_ms);
}

void conn_timers_cancel(struct conn *conn)
{
    struct zmtp_socket *socket = conn->socket;
    if (!conn->is_timed)
        return;
    conn->is_timed = false;
    struct conn *last = at_position(socket, --socket->timed_count);
    if (last != conn)
        move_up(last, move_gap_down(socket, conn->timer_position));
}

struct conn *conn_timers_first(const struct zmtp_socket *socket)
{
    return socket->timed_count > 0 ? at_position(socket, 0) : NULL;
}
