/* rpc.c - the frames of requests and replies. */
#include "protocol/net/rpc.h"

#include "protocol/message.h"
#include "protocol/zmtp/zmtp_frame.h"

static const struct zmtp_options connect_options = {
    .type = "DEALER", .soft = true, .frame_max = FRAME_BYTES_MAX};

const struct zmtp_socket_handlers rpc_handlers = {
    .name = "asks",
    .connect_options = &connect_options,
    .waiting_max = MiB(64),
    .handshake_ms = 3000,
    .heartbeat_ms = 1000,
    .quiet_ms = 25000, /* less than the node's, whose PING would cost a packet more */
    .silence_ms = 3000,
    .retry_ms = 50,
    .retry_max_ms = 1000,
};

enum err rpc_send(struct conn *conn, const struct message *message)
{
    TRY(conn_check_writable(conn));
    TRY(zmtp_frame_append(&conn->zmtp, SPAN("", 0), true));
    message_encode_map(message, zmtp_frame_begin(&conn->zmtp));
    TRY(zmtp_frame_end(&conn->zmtp, false));
    conn_flush_later(conn);
    return ERR_NONE;
}

bool rpc_receive(const struct zmtp_message *message, struct span *body)
{
    if (message->count != 2 || message->frames[0].size != 0)
        return false;
    *body = message->frames[1];
    return true;
}
