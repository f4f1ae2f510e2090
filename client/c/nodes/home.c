#include "client/c/nodes/home.h"

#include "client/c/handle/client.h"
#include "common/clock.h"

enum {
    /* How long to wait for a node that has sent its ZMTP greeting but is not ready yet. Such a node
     * is alive but busy, and more handshakes would only add to its work. */
    BUSY_MS = 10000,
    /* How long a search for a usable node waits for a TCP connection to be established before it
     * also tries the next node. */
    NEXT_MS = 100,
    /* Delay before moving on from a stale node (a node whose data may be out of date) to the next
     * node. The delay must be short: a client machine that is testing a new release may be out of
     * contact with the cluster only for a limited time, and must be able to try 16 nodes in that
     * time. */
    STALE_FIRST_MS = 1000,
    STALE_AGAIN_MS = 10000, /* replaces STALE_FIRST_MS once all nodes have been tried */
    STALE_UNUSED_MS = 2000,
    UNUSED_MS = 10000,
    AVOID_MS = 10000,
    PROBES = 5,
    PROBE_MS = 200,
    /* Interval between visits, in which the handle probes the nodes that it may prefer to its
     * current node. A random delay of up to RETURN_MS is added. */
    RETURN_MS = 300000,
};

static uint64_t bit_of(uint32_t slot)
{
    return UINT64_C(1) << slot;
}

static void wake_at(struct ca *ca, uint64_t due_ms)
{
    ca->home.due_ms = min_u64(ca->home.due_ms, due_ms);
}

/* ---- connections ----------------------------------------------------------------------------- */

/* Reopens the connection of a slot. The state of earlier attempts is carried over, because it
 * determines which address and server key are tried, and when to fail with E_DENIED. */
static void open_node(struct ca *ca, uint32_t slot, uint64_t now_ms)
{
    struct node *node = &ca->nodes[slot];
    struct conn *conn = &node->conn;
    node->waiting_ms = now_ms;
    if (!ca->endpoints.at[slot].is_closed)
        return;
    const struct conn last = *conn;
    if (conn_connect(&ca->socket, conn, node->endpoint,
                     ca->keys.server != NULL ? last.server_key : NULL) != ERR_NONE) {
        *conn = last;
        conn->due_ms = now_ms + ca->handlers.retry_max_ms;
        return;
    }
    conn->failure = last.failure;
    conn->tries = last.tries;
    conn->retry_ms = last.retry_ms;
    conn->timeouts = last.timeouts;
    conn->unproven = last.unproven;
    conn->refusals = last.refusals;
    ca->endpoints.at[slot].is_closed = false;
    fallback_restart(node, now_ms);
    zmtp_socket_tick(&ca->socket);
    wake_at(ca, now_ms); /* the connection may have failed already */
}

void home_close(struct ca *ca, uint32_t slot)
{
    struct node *node = &ca->nodes[slot];
    struct endpoint *endpoint = &ca->endpoints.at[slot];
    if (node->conn.up) {
        node->conn.tries--; /* this address of the host name works, so use it again next time */
        endpoint->state = ENDPOINT_UNKNOWN;
    }
    conn_close(&node->conn);
    fallback_restart(node, 0);
    node->denials = 0;
    node->distance_ms = MOTION_ROUND_TRIP_MAX_MS;
    node->is_standby = node->has_watched = node->is_too_old = false;
    endpoint->is_closed = true;
    ca->home.due_ms = ca->tick_due_ms = 0;
}

static bool has_ended(const struct node *node)
{
    const struct fallback *fallback = node->fallback;
    return node->conn.state == CONN_CLOSED && (fallback == NULL || fallback->conn.failure != NULL);
}

static uint64_t busy_ms(const struct ca *ca)
{
    return max_u64(min_u64(BUSY_MS, ca->options.timeout_ms / 3), ca->options.patience_ms);
}

/* Returns how long to wait for a connection before trying another node. A search normally waits
 * only NEXT_MS for the TCP connection, because a firewall may block most nodes, and an attempt that
 * does not reach a node causes no load. The handle's first attempt waits longer, because no
 * round-trip time is known yet. */
static uint64_t patience_ms(const struct ca *ca, const struct conn *conn)
{
    if (conn->state == CONN_OPEN && conn->zmtp.step != ZMTP_GREETING)
        return busy_ms(ca);
    bool is_first = ca->cluster[0] == 0 && __builtin_popcountll(ca->home.tried) <= 1;
    if (conn->state != CONN_OPEN && ca->home.is_searching && !is_first)
        return NEXT_MS;
    return min_u64(ca->options.patience_ms, ca->options.timeout_ms / 3);
}

/* Returns the deadline for a node to become ready. */
static uint64_t patience_end_ms(const struct ca *ca, uint32_t slot)
{
    const struct node *node = &ca->nodes[slot];
    if (node->denials > 0 || node->is_too_old || ca->endpoints.at[slot].state == ENDPOINT_FOREIGN)
        return 0;
    uint64_t allowance_ms =
        max_u64(client_allowance_ms(node), client_allowance_ms(&ca->nodes[ca->endpoints.current]));
    return node->waiting_ms + patience_ms(ca, &node->conn) + allowance_ms;
}

/* ---- the search ------------------------------------------------------------------------------ */

static void begin_search(struct ca *ca)
{
    ca->home.is_searching = true;
    /* Forget which nodes were tried, unless the handle has only found stale nodes since its last
     * up-to-date page. */
    if (ca->home.moves == 0)
        ca->home.tried = 0;
    ca->home.unvisited = 0;
    ca->home.visited = CLIENT_ANY;
}

static void close_stale(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count && ca->home.moves > 1; slot++) {
        const struct node *node = &ca->nodes[slot];
        if (ca->endpoints.at[slot].state == ENDPOINT_READY && slot != ca->endpoints.current &&
            now_ms >= max_u64(node->used_ms + STALE_UNUSED_MS, node->needed_until_ms))
            home_close(ca, slot);
    }
}

static void search(struct ca *ca, uint64_t now_ms)
{
    uint64_t closed = 0, due = 0;
    uint32_t ready;
    /* A search runs only while no node is usable, so any node that is ready here is being avoided
     * (see home_avoid). */
    bool has_ready = endpoints_next(&ca->endpoints, 0, &ready);
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        const struct endpoint *endpoint = &ca->endpoints.at[slot];
        const struct node *node = &ca->nodes[slot];
        if (endpoint->is_closed && endpoint->sources != 0) {
            closed |= bit_of(slot);
            uint64_t due_ms = max_u64(node->conn.due_ms, has_ready ? node->avoided_until_ms : 0);
            due |= now_ms >= due_ms ? bit_of(slot) : 0;
            wake_at(ca, due_ms > now_ms ? due_ms : UINT64_MAX);
        } else if (!endpoint->is_closed && endpoint->state != ENDPOINT_READY && !has_ended(node) &&
                   now_ms >= node->avoided_until_ms && now_ms < patience_end_ms(ca, slot)) {
            wake_at(ca, patience_end_ms(ca, slot));
            return;
        }
    }
    if (has_ready && now_ms < ca->home.pause_ms) {
        wake_at(ca, ca->home.pause_ms);
        return;
    }
    if ((closed & ~ca->home.tried) == 0)
        ca->home.tried = 0;
    uint32_t slot;
    if (!endpoints_first(&ca->endpoints, due & ~ca->home.tried, &slot))
        return;
    ca->home.tried |= bit_of(slot);
    close_stale(ca, now_ms);
    open_node(ca, slot, now_ms);
}

/* ---- visits ---------------------------------------------------------------------------------- */

static bool is_better(const struct ca *ca, uint32_t slot, uint32_t its_distance_ms)
{
    int64_t further_ms = (int64_t)its_distance_ms - ca->nodes[ca->endpoints.current].distance_ms;
    return endpoints_is_better(&ca->endpoints, slot, further_ms, ca->home.is_returning);
}

static void plan_visits(struct ca *ca, bool is_returning, uint64_t now_ms)
{
    ca->home.is_returning = is_returning;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (now_ms >= ca->nodes[slot].avoided_until_ms && slot != ca->endpoints.current)
            ca->home.unvisited |= bit_of(slot);
}

static void plan_return(struct ca *ca, uint64_t now_ms)
{
    uint32_t random;
    txid_draw(ca->txids, (uint8_t *)&random, sizeof random);
    ca->home.return_ms = now_ms + RETURN_MS + random % RETURN_MS;
}

/* Measures a few more round trips to the visited node, because one slow reply may only mean that
 * either end was busy. Returns false after the last probe. */
static bool measure_again(struct ca *ca, struct conn *conn, uint64_t now_ms)
{
    if (now_ms >= conn->probed_ms + PROBE_MS) {
        if (ca->home.probes++ == PROBES)
            return false;
        conn_probe(conn, now_ms);
    }
    wake_at(ca, conn->probed_ms + PROBE_MS);
    return true;
}

/* Returns true if the visit is over. If the TCP round-trip time already shows that the node is too
 * far away, the visit ends without waiting for the handshake. */
static bool advance_visit(struct ca *ca, uint32_t slot, uint64_t now_ms)
{
    struct node *node = &ca->nodes[slot];
    if (!is_better(ca, slot, node->conn.motion.kernel_round_trip_ms))
        return true;
    if (ca->endpoints.at[slot].state != ENDPOINT_READY || !node->conn.up) {
        wake_at(ca, patience_end_ms(ca, slot));
        return now_ms >= patience_end_ms(ca, slot);
    }
    if (node->is_retired || strcmp(node->history, ca->nodes[ca->endpoints.current].history) != 0)
        return true;
    if (!is_better(ca, slot, node->distance_ms))
        return !measure_again(ca, &node->conn, now_ms);
    ca->endpoints.current = slot;
    client_log(ca, "moving to", node->endpoint);
    return true;
}

static void visit(struct ca *ca, uint64_t now_ms)
{
    struct home *home = &ca->home;
    if (now_ms >= home->return_ms) {
        plan_return(ca, now_ms);
        plan_visits(ca, true, now_ms);
    }
    if (home->visited != CLIENT_ANY && !advance_visit(ca, home->visited, now_ms))
        return;
    home->visited = CLIENT_ANY;
    for (uint32_t slot; endpoints_first(&ca->endpoints, home->unvisited, &slot);) {
        home->unvisited &= ~bit_of(slot);
        if (ca->endpoints.at[slot].sources != 0 && is_better(ca, slot, 0)) {
            home->visited = slot;
            home->probes = 0;
            open_node(ca, slot, now_ms);
            return;
        }
    }
}

/* Ends the search, and plans visits to other nodes if the chosen node is far away. The distance is
 * judged by the kernel's TCP round-trip time rather than by reply times, because even a nearby node
 * replies slowly while many clients are connecting. */
static void end_search(struct ca *ca, uint64_t now_ms)
{
    ca->home.is_searching = false;
    if (ca->nodes[ca->endpoints.current].conn.motion.kernel_round_trip_ms >= ENDPOINTS_FURTHER_MS)
        plan_visits(ca, false, now_ms);
}

/* ---- ticks ----------------------------------------------------------------------------------- */

/* Returns a bit set of the nodes that can serve the handle. Also closes failed connections instead
 * of letting them reconnect, so that search() decides which node is tried next. */
static uint64_t inspect_nodes(struct ca *ca, uint64_t now_ms)
{
    uint64_t usable = 0;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        struct node *node = &ca->nodes[slot];
        const struct endpoint *endpoint = &ca->endpoints.at[slot];
        bool keeps_trying =
            slot == ca->home.visited || now_ms < node->needed_until_ms || node->fallback != NULL;
        if (endpoint->is_closed)
            continue;
        if (has_ended(node) && !keeps_trying)
            home_close(ca, slot);
        if (endpoint->state != ENDPOINT_READY || !node->conn.up)
            continue;
        node->waiting_ms = node->conn.received_ms;
        node->distance_ms =
            (uint32_t)min_u64(node->distance_ms, client_allowance_ms(node) / MOTION_ROUND_TRIPS);
        usable |= now_ms >= node->avoided_until_ms ? bit_of(slot) : 0;
    }
    return usable;
}

static void close_unused(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        struct node *node = &ca->nodes[slot];
        bool is_used = node->conn.up && node->used_ms != 0 && now_ms < node->used_ms + UNUSED_MS;
        if (is_used || now_ms < node->needed_until_ms || slot == ca->endpoints.current ||
            slot == ca->home.visited)
            continue;
        if (!ca->endpoints.at[slot].is_closed)
            home_close(ca, slot);
        node->conn.failure = NULL; /* forget the failure: the node may be back when it is needed */
        node->conn.refusals = 0;
    }
}

void home_tick(struct ca *ca, uint64_t now_ms)
{
    if (!ca->home.is_on)
        return;
    uint64_t usable = inspect_nodes(ca, now_ms);
    ca->home.due_ms = UINT64_MAX;
    if (usable == 0) {
        if (!ca->home.is_searching)
            begin_search(ca);
        search(ca, now_ms);
        return;
    }
    if ((usable & bit_of(ca->endpoints.current)) == 0)
        (void)endpoints_first(&ca->endpoints, usable, &ca->endpoints.current);
    if (ca->home.is_searching)
        end_search(ca, now_ms);
    visit(ca, now_ms);
    close_unused(ca, now_ms);
}

void home_begin(struct ca *ca)
{
    if (ca->home.is_on || ca->last_number != 0 || ca->follows != NULL || ca->options.spread)
        return;
    ca->home.is_on = ca->socket.is_background = true;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        home_close(ca, slot);
    begin_search(ca);
    plan_return(ca, clock_now_ms());
}

void home_end(struct ca *ca)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count && ca->home.is_on; slot++)
        open_node(ca, slot, clock_now_ms());
    ca->home.is_on = ca->socket.is_background = false;
}

/* ---- requests -------------------------------------------------------------------------------- */

void home_need(struct ca *ca, uint32_t slot, uint64_t now_ms)
{
    ca->nodes[slot].needed_until_ms = now_ms + UNUSED_MS;
    if (ca->endpoints.at[slot].is_closed)
        open_node(ca, slot, now_ms);
}

void home_avoid(struct ca *ca, uint32_t slot, uint64_t now_ms)
{
    ca->nodes[slot].avoided_until_ms = now_ms + AVOID_MS;
    ca->home.due_ms = 0;
}

void home_on_fresh_page(struct ca *ca)
{
    ca->home.was_served = true;
    ca->home.moves = 0;
    ca->home.pause_ms = 0;
}

/* Counts a move to another node, and sets the pause before the next move. The pause is needed
 * because all nodes are stale while the cluster has no leader, and many clients connecting to every
 * node would slow its recovery. A handle that has never received up-to-date data tries each node
 * once before it pauses. */
static void note_move(struct ca *ca)
{
    struct home *home = &ca->home;
    if (++home->moves >= ca->endpoints.count)
        home->pause_ms = clock_now_ms() + STALE_AGAIN_MS;
    else if (home->was_served)
        home->pause_ms = clock_now_ms() + STALE_FIRST_MS;
}

/* If a background request must be retried, the handle leaves the node only after a grace period.
 * Otherwise a progress report that fails during an election, or a late reply from a busy node,
 * would make all clients switch nodes together. */
void home_on_retry(struct ca *ca, struct client_request *request, uint64_t now_ms)
{
    struct attempt *attempt = &request->attempt;
    if (!ca->home.is_on || request->pinned || request->slot >= ca->endpoints.count)
        return;
    bool is_refused_watch = request->push != NULL && attempt->has_error;
    if (is_refused_watch && attempt->error == ERR_BUSY && client_is_long_poll(&request->message))
        attempt->other_node = true;
    if (!attempt->other_node || !ca->nodes[request->slot].conn.up)
        return;
    if (request->retried_ms == 0)
        request->retried_ms = now_ms;
    if (is_refused_watch || !request->is_background || now_ms >= request->retried_ms + busy_ms(ca))
        home_avoid(ca, request->slot, now_ms);
}

bool home_delays(const struct ca *ca, const struct client_request *request)
{
    if (!ca->home.is_on || !request->attempt.other_node ||
        ca->received_ms >= request->retried_ms + ca->options.patience_ms)
        return false;
    for (uint32_t slot = 0; slot < ca->endpoints.count && ca->home.is_searching; slot++)
        if (ca->endpoints.at[slot].state == ENDPOINT_UNKNOWN && !ca->endpoints.at[slot].is_closed)
            return true;
    return false;
}

/* Disables long polling for a watch's first request to a node, and for a retry after a lost reply.
 * The immediate reply shows whether the node is stale. A client machine that is testing a new
 * release also needs the reply as proof of contact with the cluster. */
void home_on_send(struct ca *ca, struct client_request *request, uint32_t slot)
{
    struct node *node = &ca->nodes[slot];
    if (!ca->home.is_on || request->push == NULL)
        return;
    if (!node->has_watched || (request->attempt.count > 0 && !request->attempt.has_error)) {
        request->patience_ms -= request->message.watch_keys.block_ms;
        request->message.watch_keys.block_ms = 0;
    }
    if (!node->has_watched)
        note_move(ca);
    node->has_watched = true;
}
