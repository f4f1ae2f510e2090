#include "discovery/source_servers.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/endpoint.h"
#include "protocol/log/cursor.h"
#include "protocol/net/tcp_path.h"

#include <stdio.h>

enum { STEP_MS = 300, HELLO_MS = 1000, LOOK_MS = 60000, LOOK_LASTS_MS = 3000 };

static uint64_t now_ms(const struct source_servers *source)
{
    return source->base->loop.now_ms;
}

/* ---- replies --------------------------------------------------------------------------------- */

static void copy(char *to, size_t capacity, struct span text)
{
    size_t size = text.size < capacity ? text.size : 0;
    if (size > 0)
        memcpy(to, text.data, size);
    to[size] = '\0';
}

/* Verifies the certificate in a hello reply. The certificate must be for the public key that the
 * reply advertises with its peer endpoint. On success, sets `contact->peer` and returns an empty
 * string. Otherwise returns a description of the problem. */
static const char *check_peer(const struct source_servers *source,
                              const struct message_hello_is *is, struct contact *contact)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    struct found_server peer;
    const char *reason = "it is not a server with credentials";
    uint8_t key[KEY_SIZE];
    contact->peer = (struct found_server){0};
    if (!found_server_parse(is->peer, &peer, &reason) || peer.endpoint_size == is->peer.size)
        return "it is starting, or is not a server with credentials";
    if (certificate_verify(is->certificate, &source->authorities, &body, &reason) != ERR_NONE ||
        certificate_read(bytes_span(&body), &certificate, &reason) != ERR_NONE)
        return reason;
    if (keys_parse(SPAN_TEXT(peer.text + peer.endpoint_size + 1), key) != ERR_NONE ||
        memcmp(key, certificate.key, KEY_SIZE) != 0 || certificate.role != CERTIFICATE_SERVER)
        return "its certificate is for another key";
    contact->has_ended = certificate.until <= clock_wall_ns(NULL) / 1000000000;
    contact->peer = peer;
    copy(contact->name, sizeof contact->name, certificate.name);
    return "";
}

static void on_hello(struct source_servers *source, struct contact *contact,
                     const struct message_hello_is *is)
{
    contact->replied = true;
    copy(contact->cluster, sizeof contact->cluster, is->cluster);
    snprintf(contact->problem, sizeof contact->problem, "%s", check_peer(source, is, contact));
    if (!cursor_parse_history(is->history, &contact->history))
        contact->history = 0;
    contact->is_retired = is->retired.size > 0;
    if (contact->is_retired)
        snprintf(contact->problem, sizeof contact->problem,
                 "it is retired; add --join with a server of the new history");
}

static void on_members(struct source_servers *source, struct conn *from,
                       const struct message *message)
{
    if (!join_requests_on_message(&source->requests, &source->join, from, message, now_ms(source)))
        return;
    if (!source->join.members_known)
        source->contact++; /* try the next contact; this one may be cut off or removed */
    source->on_change(source->owner, false);
    if (source->join.state == JOIN_DONE)
        log_info("joined", kv_text("self", source->join.self.text),
                 kv_u64("members", source->join.member_count));
}

static void on_message(void *owner, struct conn *from, const struct zmtp_message *frames)
{
    struct source_servers *source = owner;
    struct contact *contact = &source->introduction.at[from - source->conns];
    struct message message;
    struct span body;
    if (!rpc_receive(frames, &body) || message_decode_map(body, &message, NULL) != ERR_NONE)
        return;
    if (message.type == MESSAGE_HELLO_IS)
        on_hello(source, contact, &message.hello_is);
    else if (message.request == 0 && message.type == MESSAGE_FAILED)
        copy(contact->problem, sizeof contact->problem, message.failed.detail);
    else if (source->join.state == JOIN_REQUESTING)
        on_members(source, from, &message);
}

static void on_unproven(void *owner, struct conn *conn, bool is_theirs)
{
    const struct source_servers *source = owner;
    if (is_theirs)
        credentials_switch_server_key(&source->credentials, conn->server_key);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Sends a hello to all contacts, or only to those that are connected but have not replied yet. */
static void send_hellos(struct source_servers *source, bool to_all)
{
    struct message hello = {.type = MESSAGE_HELLO};
    hello.hello.certificate = SPAN_TEXT(source->credentials.certificate);
    for (uint32_t i = 0; i < source->introduction.count; i++) {
        struct contact *contact = &source->introduction.at[i];
        if (!to_all && (contact->replied || !source->conns[i].up))
            continue;
        if (rpc_send(&source->conns[i], &hello) == ERR_NONE)
            continue;
        const char *failure = source->conns[i].failure;
        *contact = (struct contact){0};
        memcpy(contact->endpoint, source->conns[i].endpoint, sizeof contact->endpoint);
        if (failure != NULL)
            snprintf(contact->problem, sizeof contact->problem, "%s", failure);
        else if (source->conns[i].refusals > 0 || source->conns[i].unproven > 0)
            snprintf(contact->problem, sizeof contact->problem,
                     "it does not have the key of this cluster, or this is not its port for "
                     "clients with keys (7603)");
    }
}

static bool find_own_host(const struct source_servers *source, char host[ADDRESS_HOST_MAX])
{
    const struct found_server *self = &source->introduction.self.peer;
    char port[8], endpoint[FOUND_SERVER_MAX + 1];
    snprintf(endpoint, sizeof endpoint, "%.*s", (int)self->endpoint_size, self->text);
    return probe_split(endpoint, host, port);
}

/* Writes the endpoint at which clients reach this server; `contact` is the index of this server
 * among the contacts. If the server was discovered under a DNS name and the option node/address is
 * an IP address, that address is used instead, because DNS caches may resolve the name to a former
 * address. */
static void print_api(const struct source_servers *source, uint32_t contact,
                      char api[FOUND_SERVER_MAX + 1])
{
    const char *endpoint = source->introduction.at[contact].endpoint;
    const char *address = source->base->address;
    if (contact < source->listed || address == NULL || !endpoint_has_name(endpoint) ||
        !endpoint_replace_host(endpoint, address, api) || endpoint_has_name(api))
        memcpy(api, endpoint, FOUND_SERVER_MAX + 1);
}

/* Returns the port of api/keyed_listen, or the default if that option does not choose one. */
static const char *find_own_port(const struct source_servers *source, char port[8])
{
    char host[ADDRESS_HOST_MAX];
    bool is_chosen = source->keyed_listen != NULL && probe_split(source->keyed_listen, host, port);
    return is_chosen ? port : "7603";
}

/* Sets `join.api`, the encrypted client endpoint of this server: the address under which it was
 * listed or found, or else its own host and port. Returns true if `join.api` has changed. */
static bool update_api(struct source_servers *source)
{
    const struct introduction *introduction = &source->introduction;
    char host[ADDRESS_HOST_MAX], port[8], api[FOUND_SERVER_MAX + 1] = "";
    for (uint32_t i = introduction->count; i-- > 0;) {
        if (strcmp(introduction->at[i].peer.text, introduction->self.peer.text) != 0)
            continue;
        print_api(source, i, api);
        if (strcmp(api, source->join.api) == 0)
            return false;
    }
    if (api[0] == '\0' && source->join.api[0] == '\0' && find_own_host(source, host))
        server_address_print(host, find_own_port(source, port), api);
    if (api[0] != '\0')
        memcpy(source->join.api, api, sizeof api);
    return api[0] != '\0';
}

static void begin_join(struct source_servers *source, const char *bootstrap)
{
    struct join *join = &source->join;
    struct join_return returns = join->returns;
    uint64_t incarnation = join->incarnation;
    join_begin(join, bootstrap, source->credentials.name);
    join->is_member = source->phase == INTRODUCTION_IS_MEMBER;
    join->is_certified = true;
    join->role = source->base->role;
    join->returns = returns;
    join->incarnation = incarnation;
    if (join_set_self(join, SPAN_TEXT(source->introduction.self.peer.text), incarnation, "") !=
        ERR_NONE)
        log_error("join_refused", kv_text("reason", join->reason));
}

/* Takes the next step in joining the cluster or, if this server is already a member, in keeping its
 * entry in the member list up to date. Writes what the server is waiting for to `reason`. */
static void continue_join(struct source_servers *source, char reason[INTRODUCTION_REASON_MAX])
{
    struct join *join = &source->join;
    bool has_timed_out = source->requests.timeout_at_ms != 0;
    if (join_requests_is_waiting(&source->requests, now_ms(source))) {
        memcpy(reason, source->reason, INTRODUCTION_REASON_MAX);
        return;
    }
    if (!introduction_find_contact(&source->introduction, source->contact + has_timed_out,
                                   &source->contact)) {
        snprintf(reason, INTRODUCTION_REASON_MAX, "a server of its cluster to reply");
        introduction_add_problem(&source->introduction, reason);
        return;
    }
    if (join->state == JOIN_UNKNOWN)
        begin_join(source, source->introduction.at[source->contact].endpoint);
    if (update_api(source) && join->state == JOIN_DONE)
        join->state = JOIN_REQUESTING;
    if (join->state == JOIN_REQUESTING &&
        !join_requests_list(&source->requests, &source->conns[source->contact], now_ms(source)))
        source->contact++;
    if (join->state != JOIN_DONE)
        memcpy(reason, join->reason, INTRODUCTION_REASON_MAX);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void perform(struct source_servers *source, struct introduction_decision *decision)
{
    bool changed = source->phase != decision->phase;
    source->phase = decision->phase;
    if (changed)
        source->join.state = JOIN_UNKNOWN;
    if (changed || decision->phase == INTRODUCTION_FOUNDS)
        source->on_change(source->owner, false);
    if (decision->phase == INTRODUCTION_JOINS || decision->phase == INTRODUCTION_IS_MEMBER)
        continue_join(source, decision->reason);
    if (decision->reason[0] != '\0' && strcmp(source->reason, decision->reason) != 0)
        log_info("join_waits", kv_text("for", decision->reason));
    memcpy(source->reason, decision->reason, sizeof source->reason);
}

/* Closes all connections. Connections are open only during the periods in which hellos are sent
 * (see begin_look). */
static void close_conns(struct source_servers *source)
{
    for (uint32_t i = 0; i < source->introduction.count; i++)
        if (source->conns[i].socket != NULL)
            conn_close(&source->conns[i]);
}

static void open_conns(struct source_servers *source)
{
    for (uint32_t i = 0; i < source->introduction.count; i++) {
        struct conn *conn = &source->conns[i];
        const char *endpoint = source->introduction.at[i].endpoint;
        if (conn->socket == NULL && conn_connect(&source->socket, conn, endpoint,
                                                 source->credentials.server_keys[0]) != ERR_NONE)
            log_warn("address_refused", kv_text("endpoint", endpoint));
    }
}

/* Starts a "look": a period in which this server repeatedly sends hellos to the other servers. A
 * look lasts at least LOOK_LASTS_MS. It continues until this server has joined, the cluster has a
 * leader, and all members are reachable. */
static void begin_look(struct source_servers *source)
{
    source->sleeps = source->decides = false;
    source->hello_due_ms = source->requests.timeout_at_ms = 0;
    source->look_end_ms = now_ms(source) + LOOK_LASTS_MS;
}

static bool all_have_replied(const struct introduction *introduction)
{
    for (uint32_t i = 0; i < introduction->count; i++)
        if (introduction->at[i].peer.text[0] == '\0')
            return false;
    return introduction->count > 0;
}

/* Returns true if the current look (see begin_look) has lasted its minimum time. A distant server
 * gets extra time, because it needs several round trips to connect and reply. */
static bool is_look_over(const struct source_servers *source)
{
    for (uint32_t i = 0; i < source->introduction.count; i++) {
        const struct conn *conn = &source->conns[i];
        if (conn->socket != NULL && !source->introduction.at[i].replied &&
            now_ms(source) < source->look_end_ms + tcp_path_allowance_ms(tcp_path_of(conn->fd)))
            return false;
    }
    return now_ms(source) >= source->look_end_ms;
}

static void step(void *owner)
{
    struct source_servers *source = owner;
    struct introduction_decision decision;
    if (source->sleeps)
        begin_look(source);
    if (source->join.state == JOIN_DONE && !source->is_unsettled && is_look_over(source)) {
        close_conns(source);
        source->sleeps = true;
        source->reason[0] = '\0';
        loop_move_timer(&source->base->loop, source->timer, LOOK_MS);
        return;
    }
    open_conns(source);
    bool is_due = now_ms(source) >= source->hello_due_ms;
    send_hellos(source, is_due);
    if (is_due) {
        source->decides = source->hello_due_ms != 0;
        source->hello_due_ms = now_ms(source) + HELLO_MS;
        source->on_change(source->owner, true);
    }
    if (!source->decides &&
        !all_have_replied(&source->introduction)) /* wait for the first replies */
        return;
    introduction_decide(&source->introduction, &decision);
    perform(source, &decision);
}

void source_servers_set_self(struct source_servers *source, const struct message_hinted *hinted)
{
    struct introduction_self *self = &source->introduction.self;
    const char *reason;
    if (hinted->incarnation == 0 || !found_server_parse(hinted->self, &self->peer, &reason))
        return;
    source->join.incarnation = hinted->incarnation;
    copy(self->role, sizeof self->role, hinted->role);
    copy(self->cluster, sizeof self->cluster, hinted->cluster);
    self->history = hinted->history;
    if (hinted->was_member)
        source->join.returns.is_allowed = false;
    source->introduction.may_return = source->join.returns.is_allowed;
    source->is_unsettled = hinted->unsettled;
    if (source->sleeps && source->is_unsettled)
        loop_move_timer(&source->base->loop, source->timer, 0);
}

/* If a server was found by its IP address but advertises a DNS name, builds a second hint with the
 * IP address, in case the name does not resolve to that address yet. */
static bool find_by_address(const struct contact *contact, struct found_server *hint)
{
    const struct found_server *peer = &contact->peer;
    char named[FOUND_SERVER_MAX + 1], host[ADDRESS_HOST_MAX], port[8], endpoint[SERVER_ADDRESS_MAX];
    char line[SERVER_ADDRESS_MAX + FOUND_SERVER_MAX];
    const char *reason;
    snprintf(named, sizeof named, "%.*s", (int)peer->endpoint_size, peer->text);
    if (!endpoint_has_name(named) || endpoint_has_name(contact->endpoint) ||
        !probe_split(contact->endpoint, host, port) ||
        !endpoint_replace_host(named, host, endpoint))
        return false;
    snprintf(line, sizeof line, "%s%s", endpoint, peer->text + peer->endpoint_size);
    return found_server_parse(SPAN_TEXT(line), hint, &reason);
}

uint32_t source_servers_list_hints(const struct source_servers *source,
                                   struct found_server hints[SOURCE_SERVERS_HINTS_MAX])
{
    const struct introduction *introduction = &source->introduction;
    uint32_t count = 0;
    for (uint32_t i = 0; i < introduction->count; i++) {
        const struct contact *contact = &introduction->at[i];
        if (!introduction_is_hint(introduction, contact, source->phase))
            continue;
        hints[count++] = contact->peer;
        count += i >= source->listed && find_by_address(contact, &hints[count]);
    }
    return count;
}

/* ---- open and close -------------------------------------------------------------------------- */

static void add_address(struct source_servers *source, const char *endpoint)
{
    uint32_t dropped = source->introduction.dropped;
    introduction_add(&source->introduction, endpoint);
    if (source->introduction.dropped == dropped + 1 && dropped == 0)
        log_warn("address_dropped", kv_text("endpoint", endpoint), kv_u64("at_most", CONTACTS_MAX));
}

/* If an address is in both the old and the new list, the last reply from that address is kept. All
 * connections are reopened. */
void source_servers_set_found(struct source_servers *source, const char *const *endpoints,
                              uint32_t count)
{
    static struct introduction before; /* too large for the stack */
    close_conns(source);
    before = source->introduction;
    source->introduction.count = source->listed;
    for (uint32_t i = 0; i < count; i++)
        add_address(source, endpoints[i]);
    for (uint32_t i = source->listed; i < source->introduction.count; i++)
        for (uint32_t j = source->listed; j < before.count; j++)
            if (strcmp(source->introduction.at[i].endpoint, before.at[j].endpoint) == 0)
                source->introduction.at[i] = before.at[j];
    if (source->phase != INTRODUCTION_IS_MEMBER)
        source->phase = INTRODUCTION_WAITS;
    begin_look(source);
    loop_move_timer(&source->base->loop, source->timer, 0);
}

enum err source_servers_check(const struct service_base *base)
{
    char endpoint[SERVER_ADDRESS_MAX];
    const char *reason;
    for (uint32_t i = 0; i < base->servers.count; i++) {
        if (server_address_parse(base->servers.at[i], endpoint, &reason))
            continue;
        fprintf(stderr, "node/server: '%.100s': %s\n", base->servers.at[i], reason);
        return ERR_CONFIG;
    }
    return ERR_NONE;
}

static enum err read_credentials(struct source_servers *source)
{
    struct credentials *credentials = &source->credentials;
    char wrong[CREDENTIALS_WRONG_MAX];
    if (credentials_read(credentials, source->base->credentials, wrong) != ERR_NONE) {
        fprintf(stderr, "node/credentials: %s\n", wrong);
        return ERR_CONFIG;
    }
    source->authorities.count = credentials->authority_count;
    memcpy(source->authorities.at, credentials->authorities, sizeof credentials->authorities);
    return ERR_NONE;
}

enum err source_servers_open(struct source_servers *source, struct service_base *base,
                             void (*on_change)(void *owner, bool asks), void *owner)
{
    char endpoint[SERVER_ADDRESS_MAX];
    const char *reason;
    source->base = base;
    source->on_change = on_change;
    source->owner = owner;
    source->handlers = rpc_handlers;
    source->handlers.message = on_message;
    source->handlers.unproven = on_unproven;
    source->introduction.expect = base->expect;
    source->introduction.join = base->join;
    TRY(source_servers_check(base));
    TRY(read_credentials(source));
    TRY(keys_open(&source->keys, base->data));
    for (uint32_t i = 0; i < base->servers.count; i++)
        if (server_address_parse(base->servers.at[i], endpoint, &reason))
            add_address(source, endpoint);
    if (base->join != NULL)
        add_address(source, base->join);
    source->listed = source->introduction.count;
    TRY(zmtp_socket_open(&source->socket, &source->handlers, &source->keys, &base->loop, source));
    source->timer = loop_add_timer(&base->loop, 0, STEP_MS, step, source);
    return ERR_NONE;
}

void source_servers_close(struct source_servers *source)
{
    zmtp_socket_close(&source->socket);
    keys_close(&source->keys);
    credentials_close(&source->credentials);
}
