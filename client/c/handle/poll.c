/* poll.c - the event loop of a handle: receives, handles timeouts, sends. */
#include "client/c/follow/stream.h"

#include "client/c/handle/page_size.h"
#include "client/c/nodes/standby.h"
#include "client/c/handle/time_limits.h"
#include "client/c/watch/watch.h"
#include "common/clock.h"

enum {
    TICK_MS = 10,
    SLOW_TICK_MS = 50, /* the longest wait while both replies and timers must be checked */
    WAITING_MS = 250,  /* the longest wait while a request is in flight */
    /* A put needs the cluster's current time (the log time, or `born`), which nodes report in reply
     * to a hello request. If the current node has not reported the time after this delay, all nodes
     * are asked. */
    BORN_ELSEWHERE_MS = 200,
    QUIET_MS = 1000, /* the longest wait when nothing is in progress */
    BORN_MS = 50,    /* interval between hellos while a put needs the log time */
    DENIED_COUNT = 7,
    /* A node counts as denying access after it has rejected this many hellos in a row. The
     * credentials file is reloaded before the second hello. */
    HELLO_DENIED_COUNT = 2,
};

/* ---- timeouts -------------------------------------------------------------------------------- */

static bool is_asked_for_born(const struct ca *ca, uint32_t slot, uint64_t now)
{
    uint32_t current = ca->endpoints.current;
    return slot == current || ca->endpoints.at[current].state != ENDPOINT_READY ||
           now >= ca->born_asked_ms + BORN_ELSEWHERE_MS + client_allowance_ms(&ca->nodes[current]);
}

static void send_hellos(struct ca *ca, uint64_t now)
{
    bool waiting = ca->to_send.first != NULL || ca->pipeline.next != NULL;
    bool put_waits = ca->pipeline.next != NULL ||
                     (ca->to_send.first != NULL && ca->to_send.first->message.type == MESSAGE_PUT);
    bool lacks_born = (waiting && ca->born == 0) || (put_waits && !client_has_fresh_born(ca, now));
    bool need_born = (lacks_born || ca->needs_log_now) && now >= ca->born_due_ms;
    if (!lacks_born && !ca->needs_log_now)
        ca->born_asked_ms = 0;
    else if (ca->born_asked_ms == 0)
        ca->born_asked_ms = now;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        bool due = endpoints_hello_due(&ca->endpoints, slot, now) == slot;
        bool is_wanted = due || (need_born && is_asked_for_born(ca, slot, now));
        if (is_wanted && (requests_send_hello(ca, slot) || (due && ca->nodes[slot].conn.up)))
            endpoints_hello_sent(&ca->endpoints, slot, now);
    }
    if (need_born)
        ca->born_due_ms = now + BORN_MS;
}

/* Periodically sends a hello to learn the current members and their addresses. Nodes report the
 * members only to clients that authenticate with a key. */
static void refresh_members(struct ca *ca, uint64_t now)
{
    uint32_t slot;
    if (ca->keys.server != NULL && endpoints_refresh_due(&ca->endpoints, now, &slot))
        (void)requests_send_hello(ca, slot);
}

static bool is_disconnected(struct ca *ca, const struct client_request *request,
                            const bool *disconnected)
{
    return request->attempt.state == ATTEMPT_SENT && request->slot < ca->endpoints.count &&
           disconnected[request->slot];
}

static void find_disconnected(struct ca *ca, bool *disconnected, uint64_t now)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        disconnected[slot] = !ca->nodes[slot].conn.up || ca->nodes[slot].conn.is_silent;
        if (!disconnected[slot] || ca->endpoints.at[slot].state == ENDPOINT_UNKNOWN)
            continue;
        endpoints_disconnected(&ca->endpoints, slot, now);
        client_log(ca, "connection lost to", ca->nodes[slot].endpoint);
    }
}

static void on_lost(const struct ca *ca, struct client_request *request)
{
    attempt_lost(&request->attempt);
    if (request->page_bytes == NULL || !ca->nodes[request->slot].conn.was_cut)
        return;
    *request->page_bytes = page_size_after_cut(*request->page_bytes);
    requests_set_page_size(request);
}

/* Returns how long to sleep while a request is still unsent. A request that waits for a handshake
 * or a hello is sent as soon as the node responds. The response wakes the handle, so the sleep can
 * be long. A long sleep keeps a large number of clients from spinning while they wait for busy
 * nodes. */
static uint64_t unsent_wait_ms(const struct ca *ca, uint64_t now)
{
    uint32_t slot;
    if (!endpoints_next(&ca->endpoints, 0, &slot))
        return QUIET_MS;
    return ca->born_asked_ms != 0 ? max_u64(SLOW_TICK_MS, (now - ca->born_asked_ms) / 2) : TICK_MS;
}

static uint64_t due_ms_of(const struct ca *ca, const struct client_request *request, uint64_t now)
{
    const struct attempt *attempt = &request->attempt;
    uint64_t due_ms = attempt->due_ms;
    if (attempt->state == ATTEMPT_READY) {
        bool is_resolving = ca->srv.lookup != NULL || fallback_is_pending(&ca->nodes[0]);
        due_ms = now + (is_resolving ? TICK_MS : unsent_wait_ms(ca, now));
    }
    if (attempt->state != ATTEMPT_SENT && attempt->end_ms > now)
        due_ms = min_u64(due_ms, attempt->end_ms);
    return min_u64(due_ms, attempt_deadline_ms(attempt));
}

static void tick_request(struct ca *ca, struct client_request *request, const bool *disconnected,
                         uint64_t now)
{
    bool was_sent = request->attempt.state == ATTEMPT_SENT;
    bool was_ready = request->attempt.state == ATTEMPT_READY;
    if (request->pinned)
        home_need(ca, request->preferred, now);
    if (is_disconnected(ca, request, disconnected))
        on_lost(ca, request);
    else if (was_sent)
        ca->nodes[request->slot].used_ms = now;
    time_limits_tick(ca, request, now);
    attempt_tick(&request->attempt, now);
    if (request->attempt.state == ATTEMPT_READY) {
        if (was_sent && request->slot < ca->endpoints.count) {
            endpoints_silent(&ca->endpoints, request->slot, now);
            pipeline_lost(ca, request);
        }
        if (!was_ready)
            home_on_retry(ca, request, now);
        requests_enqueue(ca, request);
    } else if (request->attempt.state == ATTEMPT_FAILED) {
        requests_finish(ca, request, NULL);
        return;
    }
    wait_log_note(ca, request);
    ca->requests_due_ms = min_u64(ca->requests_due_ms, due_ms_of(ca, request, now));
}

/* Returns true if every node has rejected this client several times in a row. A few rejections are
 * tolerated, because a node that is starting does not know its clients yet. Repeatedly rejected
 * handshakes mean that the client key or the server key is wrong. All nodes validate a certificate
 * in the same way, so once one node has rejected the certificate, unreachable nodes are assumed to
 * reject it too. */
static bool is_denied(const struct ca *ca)
{
    uint32_t denying = 0, unreachable = 0;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        const struct node *node = &ca->nodes[slot];
        const struct conn *conn = fallback_most_rejected(node);
        if (ca->endpoints.at[slot].sources == 0 && !conn->up)
            continue; /* the node is no longer a member */
        if (node->denials >= HELLO_DENIED_COUNT)
            denying++;
        else if (conn->failure != NULL)
            unreachable++;
        else if (conn->refusals < DENIED_COUNT)
            return false;
    }
    return ca->endpoints.count > 0 && (unreachable == 0 || denying > 0);
}

static void deny(struct ca *ca, struct client_request *request)
{
    client_describe_error(&request->result.error, ERR_DENIED,
                          ca->denial[0] != '\0'
                              ? ca->denial
                              : "no node accepts this client: check the port (by default 7603 "
                                "with credentials or keys, 7600 without) and the credentials; "
                                "with keys, check the list of clients and the server key");
    attempt_fail(&request->attempt, ERR_DENIED);
    requests_finish(ca, request, NULL);
}

/* Handles the timeouts and retries of every request. The table is mostly empty, so the scan starts
 * at the index where the previous scan found its first request. */
static void tick_requests(struct ca *ca, const bool *disconnected, uint64_t now)
{
    uint64_t count = ca->request_count, seen = 0, end = ca->first_place + ca->table_size;
    for (uint64_t at = ca->first_place; at < end && seen < count; at++) {
        struct client_request *request = ca->table[at & (ca->table_size - 1)];
        if (request == NULL)
            continue;
        if (seen++ == 0)
            ca->first_place = at;
        if (ca->denied)
            deny(ca, request);
        else
            tick_request(ca, request, disconnected, now);
    }
}

static void tick(struct ca *ca)
{
    uint64_t now = clock_now_ms();
    bool disconnected[ENDPOINTS_MAX];
    if (now >= ca->socket.due_ms)
        zmtp_socket_tick(&ca->socket);
    home_tick(ca, now);
    if (now < ca->tick_due_ms)
        return;
    ca->tick_due_ms = now + TICK_MS;
    /* A handle that only watches can still have two requests: the watch itself, and a progress
     * report. */
    bool only_watches = ca->watches != NULL && ca->request_count <= 2;
    ca->requests_due_ms = now + (only_watches ? QUIET_MS : WAITING_MS);
    ca->has_changed = false;
    credentials_renewal_tick(ca, now);
    node_list_tick(ca, now);
    ca->denied = is_denied(ca);
    find_disconnected(ca, disconnected, now);
    tick_requests(ca, disconnected, now);
    /* The call above may have found that the current node is unusable. Choose a node again before
     * the affected requests are resent. */
    home_tick(ca, now);
    wait_log_tick(ca, now);
    pipeline_tick(ca);
    send_hellos(ca, now);
    refresh_members(ca, now);
    for (struct ca_follow *follow = ca->follows; follow != NULL; follow = follow->next) {
        if (follow->slot != CLIENT_ANY)
            ca->nodes[follow->slot].used_ms = now;
        if (follow->tick != NULL)
            follow->tick(follow, now);
    }
    standby_tick(ca, now);
    for (struct ca_watch *watch = ca->watches; watch != NULL; watch = watch->next)
        if (watch->tick != NULL)
            watch->tick(watch, now);
}

/* ---- polling --------------------------------------------------------------------------------- */

/* The descriptor of a ZeroMQ socket stays readable until the socket is used. A follower that does
 * not read its stream for now would therefore keep ca_fd readable. */
static void clear_unread_streams(struct ca *ca)
{
    for (struct ca_follow *follow = ca->follows; follow != NULL; follow = follow->next)
        if (follow->slot != CLIENT_ANY &&
            (follow->core.state == FOLLOW_CATCHING_UP || follow->is_held_back))
            (void)sub_socket_readable(&follow->socket);
}

static uint32_t run_once(struct ca *ca)
{
    clear_unread_streams(ca);
    uint32_t found = requests_receive(ca);
    tick(ca);
    found += requests_send(ca);
    ca->has_changed = ca->has_changed || found > 0;
    zmtp_socket_flush(&ca->socket);
    return found;
}

/* Returns how many followers have a change to return. Reading the state of a ZeroMQ socket also
 * re-arms its file descriptor to signal the next message. */
static uint32_t ready_followers(struct ca *ca)
{
    uint32_t found = 0;
    for (struct ca_follow *follow = ca->follows; follow != NULL; follow = follow->next) {
        bool readable = follow->slot != CLIENT_ANY && sub_socket_readable(&follow->socket);
        bool has_change =
            follow->page != NULL || (readable && follow->core.state != FOLLOW_CATCHING_UP);
        found += has_change && !follow->is_held_back;
    }
    return found;
}

static uint32_t ready_readers(struct ca *ca)
{
    uint32_t found = ready_followers(ca);
    uint64_t now = ca->watches != NULL ? clock_now_ms() : 0;
    for (const struct ca_watch *watch = ca->watches; watch != NULL; watch = watch->next)
        found += watch_is_due(watch, now);
    return found;
}

uint32_t client_poll(struct ca *ca, uint32_t wait_ms)
{
    zmtp_socket_wait(&ca->socket, 0);
    uint32_t found = run_once(ca), longest = ca_wait_ms(ca);
    if (found > 0 || wait_ms == 0)
        return found;
    zmtp_socket_wait(&ca->socket, wait_ms < longest ? wait_ms : longest);
    ready_followers(ca);
    return run_once(ca);
}

uint32_t ca_poll(struct ca *ca, uint32_t wait_ms)
{
    uint32_t found = client_poll(ca, 0) + ready_readers(ca);
    if (found > 0 || wait_ms == 0)
        return found;
    return client_poll(ca, wait_ms) + ready_readers(ca);
}

/* Shortens `wait_ms` if a follower is loading a checkpoint, because ca_fd does not signal the
 * progress of the load. */
static uint32_t shortest_wait_of_followers(const struct ca *ca, uint32_t wait_ms)
{
    for (const struct ca_follow *follow = ca->follows; follow != NULL; follow = follow->next)
        if (follow->busy_ms > 0 && follow->busy_ms < wait_ms)
            wait_ms = follow->busy_ms;
    return wait_ms;
}

/* Returns true if the request is a long poll that needs no attention. The node replies when there
 * is a change, and there is nothing to do until that reply arrives or is overdue. */
static bool is_long_polling(const struct ca *ca, const struct client_request *request, uint64_t now)
{
    return request != NULL && client_is_long_poll(&request->message) &&
           request->attempt.state == ATTEMPT_SENT && request->slot < ca->endpoints.count &&
           ca->nodes[request->slot].conn.up && now + QUIET_MS <= request->attempt.due_ms;
}

/* Shortens `wait_ms` if a node with a fallback endpoint (fallback.h) is still connecting, or if a
 * hello is due soon. A hello counts only if its connection is up; any other connection has its own
 * timers, and wakes the handle when it comes up. */
static uint32_t shortest_wait_of_nodes(const struct ca *ca, uint64_t wait_ms, uint64_t now)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        const struct endpoint *endpoint = &ca->endpoints.at[slot];
        if (fallback_is_pending(&ca->nodes[slot]))
            wait_ms = min_u64(wait_ms, SLOW_TICK_MS);
        if (endpoint->state == ENDPOINT_UNKNOWN && ca->nodes[slot].conn.up)
            wait_ms = min_u64(wait_ms, max_u64(sub_or_zero(endpoint->hello_due_ms, now), TICK_MS));
    }
    return (uint32_t)wait_ms;
}

static uint32_t longest_wait(const struct ca *ca, uint64_t now)
{
    uint32_t long_polls = 0;
    uint64_t quiet_ms = QUIET_MS;
    bool has_timers = false;
    for (const struct ca_follow *follow = ca->follows; follow != NULL; follow = follow->next) {
        bool waits = is_long_polling(ca, follow->request, now);
        long_polls += waits;
        has_timers |= !waits || (follow->tick != NULL && !follow->is_idle(follow, now + QUIET_MS));
    }
    for (const struct ca_watch *watch = ca->watches; watch != NULL; watch = watch->next) {
        long_polls += is_long_polling(ca, watch->request, now);
        has_timers |= watch->request == NULL && !watch->has_reported_error;
        if (watch->tick != NULL)
            quiet_ms = min_u64(quiet_ms, max_u64(sub_or_zero(watch->tick_due_ms, now), TICK_MS));
    }
    has_timers |= ca->srv.lookup != NULL;
    uint32_t wait_ms = shortest_wait_of_nodes(ca, has_timers ? SLOW_TICK_MS : quiet_ms, now);
    if (ca->home.is_on)
        wait_ms = (uint32_t)min_u64(wait_ms, sub_or_zero(ca->home.due_ms, now));
    if (ca->request_count <= long_polls)
        return wait_ms;
    uint64_t due_ms = ca->has_changed ? 0 : ca->requests_due_ms;
    return (uint32_t)min_u64(wait_ms, max_u64(sub_or_zero(due_ms, now), TICK_MS));
}

uint32_t ca_wait_ms(const struct ca *ca)
{
    uint64_t now = clock_now_ms(), due = ca->socket.due_ms > now ? ca->socket.due_ms - now : 0;
    uint32_t longest = shortest_wait_of_followers(ca, longest_wait(ca, now));
    return due < longest ? (uint32_t)due : longest;
}

int ca_fd(const struct ca *ca)
{
    return ca->socket.epoll;
}

/* ---- blocking calls -------------------------------------------------------------------------- */

struct call {
    bool done;
    enum ca_code code;
    enum err (*copy)(void *into, const struct message *reply);
    void *into;
};

static void call_done(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct call *call = request->owner;
    ca->reply_history = request->reply_history;
    call->done = true;
    call->code = CA_OK;
    if (reply == NULL) {
        call->code = client_fail_as(ca, &request->result.error);
        return;
    }
    enum err err = call->copy(call->into, reply);
    if (err != ERR_NONE)
        call->code = client_fail(ca, err == ERR_NOMEM ? CA_NOMEM : CA_REFUSED, err, NULL);
}

enum ca_code client_call(struct ca *ca, struct client_request *request,
                         enum err (*copy)(void *, const struct message *), void *into)
{
    struct call call = {.copy = copy, .into = into};
    requests_start(ca, request, call_done, &call);
    while (!call.done)
        client_poll(ca, 1000);
    return call.code;
}

enum ca_code client_pin_slot(struct ca *ca, int slot)
{
    uint64_t end_ms = clock_now_ms() + ca->options.timeout_ms;
    while (slot >= (int)ca->endpoints.count && srv_name_is_pending(&ca->srv)) {
        if (clock_now_ms() >= end_ms) {
            client_fail(ca, CA_TIMEOUT, ERR_TIMEOUT, NULL);
            node_list_explain(ca, CLIENT_ANY, ca->error.detail, sizeof ca->error.detail);
            return CA_TIMEOUT;
        }
        client_poll(ca, SRV_NAME_POLL_MS);
    }
    if (slot < 0 || slot >= (int)ca->endpoints.count)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "no endpoint has this slot");
    ca->endpoints.at[slot].sources |= ENDPOINT_FROM_PROGRAM;
    return CA_OK;
}
