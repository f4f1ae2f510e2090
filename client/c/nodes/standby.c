#include "client/c/nodes/standby.h"

#include "common/clock.h"

enum { IN_USE_MS = 10000, HEARD_MS = 3000, PROOF_MS = 250 };

static bool is_unproven(const struct node *node, uint64_t now_ms)
{
    return node->is_standby && node->conn.up && now_ms > node->conn.received_ms + HEARD_MS;
}

void standby_tick(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        struct node *node = &ca->nodes[slot];
        bool is_used = slot == ca->endpoints.current ||
                       (node->used_ms != 0 && now_ms < node->used_ms + IN_USE_MS);
        node->is_standby = !is_used || is_unproven(node, now_ms);
        /* A connection on which a watch request is waiting needs no frequent pings: the request has
         * its own timeout, and each reply shows that the node is alive. */
        bool is_waiting = ca->home.is_on && node->used_ms >= now_ms &&
                          ca->endpoints.at[slot].state == ENDPOINT_READY;
        conn_set_quiet(&node->conn, !is_used || is_waiting);
    }
}

enum standby_proof standby_prove(struct ca *ca, uint32_t slot)
{
    const struct node *chosen = &ca->nodes[slot];
    uint64_t now_ms = chosen->is_standby ? clock_now_ms() : 0;
    if (!is_unproven(chosen, now_ms))
        return STANDBY_ALIVE;
    for (struct node *node = ca->nodes; node < ca->nodes + ca->endpoints.count; node++)
        if (is_unproven(node, now_ms) && node->asked_ms <= node->conn.received_ms)
            node->asked_ms = conn_probe(&node->conn, now_ms);
    bool is_late = now_ms >= chosen->asked_ms + PROOF_MS + client_allowance_ms(chosen);
    return is_late ? STANDBY_SILENT : STANDBY_ASKED;
}
