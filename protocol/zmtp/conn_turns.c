#include "protocol/zmtp/conn_turns.h"

#include "common/clock.h"
#include "protocol/zmtp/conn.h"

enum { SLICE_US = 500, SLICE_ALONE_US = 10000 };

static bool is_contended(const struct zmtp_socket *socket, const struct conn_group *group)
{
    return cpu_activity_has_other(&socket->activity, (uintptr_t)group, socket->loop->now_ms);
}

/* Returns the time that the group may still use in this iteration of the event loop. */
static uint64_t time_left_us(const struct zmtp_socket *socket, struct conn_group *group,
                             uint64_t now_us)
{
    struct conn_group_turns *turns = &group->turns;
    uint64_t slice_us = is_contended(socket, group) ? SLICE_US : SLICE_ALONE_US;
    if (turns->loop_turn != socket->loop->turns)
        turns->used_us = 0;
    turns->loop_turn = socket->loop->turns;
    if (turns->used_us >= slice_us || cpu_share_wait_us(&turns->share, now_us) > 0)
        return 0;
    return slice_us - turns->used_us;
}

/* Passes messages to the handler, reading from the socket at most once. Returns ERR_NONE if the
 * time slice ends while a message is pending, and ERR_NOT_FOUND if all messages were handled. */
static enum err deliver(struct conn *conn)
{
    struct zmtp_socket *socket = conn->socket;
    for (bool has_received = false;;) {
        enum err err = conn->has_message ? ERR_NONE : conn_next(conn, &conn->message);
        if (err == ERR_NOT_FOUND && !has_received && !conn->ended) {
            conn_receive(conn);
            has_received = true;
            continue;
        }
        if (err == ERR_NOT_FOUND)
            zmtp_decrypt_ahead(&conn->zmtp);
        TRY(err);
        bool is_new = !conn->has_message;
        conn->has_message = true;
        if (is_new && conn_turn_is_over(conn))
            return ERR_NONE;
        socket->lending = conn;
        socket->handlers->message(socket->owner, conn, &conn->message);
        socket->lending = NULL;
        conn->has_message = conn->rest.size > 0;
        if (conn->has_message)
            return ERR_NONE;
    }
}

static void charge(struct conn_group *group, uint64_t cost_us, uint64_t now_us)
{
    if (group->turns.rejected_slices > 0)
        cpu_share_charge_rejected(&group->turns.share, cost_us, group->cpu_percent, now_us);
    else
        cpu_share_charge(&group->turns.share, cost_us, group->cpu_percent, now_us);
}

/* Handles a connection's messages for one time slice. The slice is measured in elapsed time, which
 * is cheap to read. The group's CPU share is charged with the thread's CPU time instead, so that a
 * client does not pay for the time in which another process was running. */
static void serve(struct conn *conn, uint64_t began_us, uint64_t left_us)
{
    struct conn_group *group = conn->group; /* saved, because a handler may change conn->group */
    bool is_charged = group->cpu_percent > 0 && is_contended(conn->socket, group);
    uint64_t cpu_us = is_charged ? clock_thread_us() : 0;
    conn->turn_end_us = began_us + left_us;
    enum err err = deliver(conn);
    conn->turn_end_us = 0;
    uint64_t now_us = clock_now_us();
    group->turns.used_us += now_us - began_us;
    if (is_charged)
        charge(group, clock_thread_us() - cpu_us, now_us);
    group->turns.rejected_slices -= group->turns.rejected_slices > 0;
    if (conn->is_paused)
        conn_dequeue(conn);
    conn_set_paused(conn, err == ERR_NONE);
    if (err == ERR_NONE)
        conn_enqueue(conn);
    else
        conn_end_delivery(conn, err);
}

static void schedule(struct zmtp_socket *socket)
{
    uint64_t wait_us = UINT64_MAX, now_us = clock_now_us();
    for (struct conn_group *group = socket->waiting; group != NULL; group = group->turns.next) {
        uint64_t own_us = cpu_share_wait_us(&group->turns.share, now_us);
        wait_us = own_us < wait_us ? own_us : wait_us;
    }
    if (socket->waiting != NULL)
        loop_move_timer(socket->loop, socket->turn_timer, (wait_us + 999) / 1000);
}

/* Returns a waiting group that has time left, or NULL. */
static struct conn_group *find_due(const struct zmtp_socket *socket, uint64_t now_us)
{
    struct conn_group *group = socket->waiting;
    while (group != NULL && time_left_us(socket, group, now_us) == 0)
        group = group->turns.next;
    return group;
}

void conn_turns_on_readable(struct conn *conn)
{
    struct zmtp_socket *socket = conn->socket;
    uint64_t now_us = clock_now_us(), left_us = time_left_us(socket, conn->group, now_us);
    if (conn->group->turns.first == NULL && left_us > 0) {
        serve(conn, now_us, left_us);
    } else {
        conn_set_paused(conn, true);
        conn_enqueue(conn);
    }
    if (socket->waiting != NULL)
        loop_move_timer(socket->loop, socket->turn_timer, 0);
}

void conn_turns_continue(struct zmtp_socket *socket)
{
    struct conn_group *group;
    for (uint64_t now_us; (group = find_due(socket, now_us = clock_now_us())) != NULL;)
        serve(group->turns.first, now_us, time_left_us(socket, group, now_us));
    schedule(socket);
}
