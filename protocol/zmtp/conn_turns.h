/* conn_turns.h - groups of connections take turns at having their messages handled.
 *
 * In each iteration of the event loop, a group gets one time slice, however many connections it
 * has. While another group is active, the slice is short and the group is also limited to its share
 * of the CPU time (cpu_budget.h). A connection that has to wait is paused: it is not read, so TCP
 * slows its peer down. Connections without a group are not affected. This header is private to
 * protocol/zmtp. */
#ifndef PROTOCOL_ZMTP_CONN_TURNS_H
#define PROTOCOL_ZMTP_CONN_TURNS_H

#include "protocol/zmtp/zmtp_socket.h"

/* Handles the incoming messages of a connection that belongs to a group. Pauses the connection
 * instead if it has to wait for its turn. */
void conn_turns_on_readable(struct conn *conn);

/* Resumes the paused connections of each group that may use CPU time again. */
void conn_turns_continue(struct zmtp_socket *socket);

#endif
