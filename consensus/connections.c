#include "consensus/connections.h"

#include "common/endpoint.h"
#include "common/log.h"

#include <stdio.h>

enum {
    HINT_AFTER_MS = 3000,
    GUESS_MS = 1500, /* for an address that a peer may have moved to */
    /* Behind NAT a peer connects from an address at which it cannot be reached, so the present
     * endpoint gets one more attempt. */
    CALL_BACK_AFTER_MS = 500,
    CALLER_LASTS_MS = 10000, /* a connection to a former address has timed out by then */
};

/* Where a peer may be: the configured endpoint first, each one once. */
struct endpoints {
    const char *at[RAFT_HINTS_MAX + 3];
    uint32_t count;
};

/* Returns the count if it is not among them. */
static uint32_t position_of(const struct endpoints *list, const char *endpoint)
{
    uint32_t i = 0;
    while (i < list->count && strcmp(list->at[i], endpoint) != 0)
        i++;
    return i;
}

static void add(struct endpoints *list, const char *endpoint)
{
    if (endpoint[0] != '\0' && position_of(list, endpoint) == list->count)
        list->at[list->count++] = endpoint;
}

static struct endpoints endpoints_of(const struct connections *connections, uint32_t slot,
                                     const struct raft_peer_view *peer)
{
    struct endpoints list = {0};
    add(&list, peer->endpoint);
    add(&list, connections->at[slot].caller);
    add(&list, address_cache_find(&connections->cache, peer->endpoint));
    for (uint32_t i = 0; i < peer->hint_count; i++)
        add(&list, peer->hints[i]);
    return list;
}

static void connect_slot(struct connection *connection, struct peer_link *links, uint32_t slot,
                         const struct raft_peer_view *peer, const char *endpoint)
{
    connection->uses_hint = strcmp(endpoint, peer->endpoint) != 0;
    enum err err = peer_link_set(links, slot, peer->key, endpoint);
    if (err != ERR_NONE)
        log_warn("peer_refused", kv_text("endpoint", endpoint), kv_err(err));
}

/* ---- when the peers change ------------------------------------------------------------------- */

static const char *choose(const struct connections *connections, const struct peer_link *links,
                          uint32_t slot, const struct raft_peer_view *peer)
{
    const struct connection *connection = &connections->at[slot];
    const char *present = peer_link_peer_endpoint(links, slot);
    const char *cached = address_cache_find(&connections->cache, peer->endpoint);
    struct endpoints list = endpoints_of(connections, slot, peer);
    uint32_t position = position_of(&list, present);
    if (position == list.count)
        return cached[0] != '\0' ? cached : peer->endpoint;
    bool is_up = peer_link_is_up(links, slot);
    bool stays = connections->follows_moves
                     ? connection->uses_hint || (is_up && endpoint_has_name(peer->endpoint))
                     : connection->uses_hint && is_up;
    return stays ? list.at[position] : peer->endpoint;
}

void connections_connect(struct connections *connections, const struct raft *raft,
                         struct peer_link *links)
{
    if (connections->version == raft_peers_version(raft))
        return;
    connections->version = raft_peers_version(raft);
    for (uint32_t slot = 0; slot < raft_peer_count(raft); slot++) {
        struct raft_peer_view peer = raft_peer(raft, slot);
        connect_slot(&connections->at[slot], links, slot, &peer,
                     choose(connections, links, slot, &peer));
    }
}

/* ---- from time to time ----------------------------------------------------------------------- */

/* Returns a hint that has arrived since the last call, or NULL. */
static const char *take_new_hint(struct connection *connection, const struct raft_peer_view *peer)
{
    uint32_t count = peer->hint_count;
    if (count > 0 && strcmp(peer->hints[count - 1], peer->endpoint) == 0)
        count--;
    if (count == 0 || strcmp(peer->hints[count - 1], connection->newest_hint) == 0)
        return NULL;
    memcpy(connection->newest_hint, peer->hints[count - 1], RAFT_ENDPOINT_MAX);
    return peer->hints[count - 1];
}

static const char *take_caller(struct connection *connection, uint64_t now_ms)
{
    if (connection->caller[0] == '\0' || connection->caller_is_tried ||
        now_ms < connection->called_ms + CALL_BACK_AFTER_MS)
        return NULL;
    connection->caller_is_tried = true;
    return connection->caller;
}

static void note_reached(struct connections *connections, const struct peer_link *links,
                         uint32_t slot, const struct raft_peer_view *peer, uint64_t now_ms)
{
    struct connection *connection = &connections->at[slot];
    char address[ADDRESS_TEXT_MAX];
    connection->down_since_ms = 0;
    if (!connections->follows_moves)
        return;
    (void)take_new_hint(connection, peer);
    if (now_ms > connection->called_ms + CALLER_LASTS_MS)
        connection->caller[0] = '\0';
    peer_link_peer_address(links, slot, address);
    address_cache_set(&connections->cache, peer->endpoint, address);
}

/* Returns the endpoint to try now for a peer that is not reached, or NULL to keep trying. */
static const char *next_endpoint(struct connections *connections, const struct peer_link *links,
                                 uint32_t slot, const struct raft_peer_view *peer, uint64_t now_ms)
{
    struct connection *connection = &connections->at[slot];
    uint64_t patience_ms = HINT_AFTER_MS;
    if (peer_link_is_greeting(links, slot)) /* over a distance that takes seconds */
        return NULL;
    if (connections->follows_moves) {
        const char *news = take_caller(connection, now_ms);
        if (news == NULL)
            news = take_new_hint(connection, peer);
        if (news != NULL || peer_link_is_resolving(links, slot))
            return news;
        patience_ms = connection->uses_hint ? GUESS_MS : HINT_AFTER_MS;
    }
    struct endpoints list = endpoints_of(connections, slot, peer);
    if (list.count == 0 || now_ms < connection->down_since_ms + patience_ms)
        return NULL;
    uint32_t position = position_of(&list, peer_link_peer_endpoint(links, slot)) + 1;
    return list.at[position < list.count ? position : 0];
}

void connections_check_hints(struct connections *connections, const struct raft *raft,
                             struct peer_link *links, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < raft_peer_count(raft); slot++) {
        struct raft_peer_view peer = raft_peer(raft, slot);
        struct connection *connection = &connections->at[slot];
        if (peer_link_is_up(links, slot)) {
            note_reached(connections, links, slot, &peer, now_ms);
            continue;
        }
        if (connection->down_since_ms == 0)
            connection->down_since_ms = now_ms;
        const char *next = next_endpoint(connections, links, slot, &peer, now_ms);
        if (next == NULL)
            continue;
        connection->down_since_ms = now_ms;
        if (strcmp(next, peer_link_peer_endpoint(links, slot)) != 0)
            connect_slot(connection, links, slot, &peer, next);
    }
}

void connections_on_call(struct connections *connections, const struct raft *raft, uint32_t slot,
                         const char *host, uint64_t now_ms)
{
    struct connection *connection = &connections->at[slot];
    char endpoint[SERVER_ADDRESS_MAX];
    _Static_assert(sizeof endpoint <= sizeof connection->caller, "every endpoint fits");
    if (!connections->follows_moves ||
        !endpoint_replace_host(raft_peer(raft, slot).endpoint, host, endpoint))
        return;
    memcpy(connection->caller, endpoint, strlen(endpoint) + 1);
    connection->called_ms = now_ms;
    connection->caller_is_tried = false;
}
