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

/* Returns when the oldest newcomer times out. A paused connection always gets the full timeout,
 * because it may have sent a certificate that we have not read yet. */
static uint64_t oldest_due_ms(const struct newcomers *newcomers, const struct zmtp_socket *socket)
{
    const struct newcomer *oldest = &newcomers->at[newcomers->first];
    const struct conn *conn = conn_find(socket, oldest->conn);
    if (conn == NULL)
        return 0;
    bool is_crowded = newcomers->count > NEWCOMERS_CROWD && !conn->is_paused;
    return oldest->began_ms + (is_crowded ? NEWCOMERS_CROWDED_MS : NEWCOMERS_MS) +
           motion_allowance_ms(&conn->motion);
}

void newcomers_add(struct newcomers *newcomers, const struct zmtp_socket *socket, struct conn *conn,
                   uint64_t now_ms)
{
    if (newcomers->admit(newcomers->owner, conn))
        return;
    if (newcomers->count == NEWCOMERS_MAX)
        end_oldest(newcomers, socket);
    uint32_t at = (newcomers->first + newcomers->count++) % NEWCOMERS_MAX;
    newcomers->at[at] = (struct newcomer){conn->id, now_ms};
}

void newcomers_expire(struct newcomers *newcomers, const struct zmtp_socket *socket,
                      uint64_t now_ms)
{
    while (newcomers->count > 0 && oldest_due_ms(newcomers, socket) <= now_ms)
        end_oldest(newcomers, socket);
}
