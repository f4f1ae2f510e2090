#include "protocol/zmtp/newcomers.h"

#include "protocol/zmtp/conn.h"

static void end_oldest(struct newcomers *newcomers, const struct zmtp_socket *socket)
{
    struct conn *conn = conn_find(socket, newcomers->at[newcomers->first].conn);
    newcomers->first = (newcomers->first + 1) % NEWCOMERS_MAX;
    newcomers->count--;
    if (conn != NULL && !newcomers->admit(newcomers->owner, conn))
        conn_end(conn, ERR_DENIED);
}

void newcomers_add(struct newcomers *newcomers, const struct zmtp_socket *socket, struct conn *conn,
                   uint64_t now_ms)
{
    if (newcomers->admit(newcomers->owner, conn))
        return;
    if (newcomers->count == NEWCOMERS_MAX)
        end_oldest(newcomers, socket);
    uint32_t at = (newcomers->first + newcomers->count++) % NEWCOMERS_MAX;
    newcomers->at[at] = (struct newcomer){conn->id, now_ms + NEWCOMERS_MS};
}

void newcomers_expire(struct newcomers *newcomers, const struct zmtp_socket *socket,
                      uint64_t now_ms)
{
    while (newcomers->count > 0 && newcomers->at[newcomers->first].due_ms <= now_ms)
        end_oldest(newcomers, socket);
}
