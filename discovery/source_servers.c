#include "discovery/source_servers.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/endpoint.h"

#include <stdio.h>

enum { STEP_MS = 300, HELLO_MS = 1000, LOOK_MS = 60000 };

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

/* The key in the certificate must be that of the endpoint for servers. */
static const char *check_peer(const struct source_servers *source,
                              const struct message_hello_is *is, struct contact *contact)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    struct found_server peer;
    const char *reason = "it is no server with credentials";
    uint8_t key[KEY_SIZE];
    contact->peer = (struct found_server){0};
    if (!found_server_parse(is->peer, &peer, &reason) || peer.endpoint_size == is->peer.size)
        return "it is starting, or is no server with credentials";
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
}

static void on_members(struct source_servers *source, const struct message *message)
{
    struct join_reply reply = {0};
    if (message->type == MESSAGE_MEMBERS_TOLD) {
        const struct message_members_told *members = &message->members_told;
        reply = (struct join_reply){.detail = members->detail,
                                    .rows = members->members,
                                    .done = members->done,
                                    .since = members->since};
    } else {
        reply.error = message->failed.error;
        reply.detail = message->failed.detail;
    }
    join_on_reply(&source->join, &reply);
    source->on_change(source->owner, false);
    if (source->join.state != JOIN_DONE)
        return;
    source->done = true;
    source->look_due_ms = now_ms(source) + LOOK_MS;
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
    else if (message.request == source->request && source->join.state == JOIN_REQUESTING)
        on_members(source, &message);
}

static void on_unproven(void *owner, struct conn *conn, bool is_theirs)
{
    const struct source_servers *source = owner;
    if (is_theirs)
        credentials_switch_server_key(&source->credentials, conn->server_key);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void send_hellos(struct source_servers *source)
{
    struct message hello = {.type = MESSAGE_HELLO};
    hello.hello.certificate = SPAN_TEXT(source->credentials.certificate);
    for (uint32_t i = 0; i < source->introduction.count; i++) {
        struct contact *contact = &source->introduction.at[i];
        if (rpc_send(&source->conns[i], &hello) == ERR_NONE)
            continue;
        const char *failure = source->conns[i].failure;
        *contact = (struct contact){0};
        memcpy(contact->endpoint, source->conns[i].endpoint, sizeof contact->endpoint);
        if (failure != NULL)
            snprintf(contact->problem, sizeof contact->problem, "%s", failure);
        else if (source->conns[i].refusals > 0 || source->conns[i].unproven > 0)
            snprintf(contact->problem, sizeof contact->problem,
                     "it does not have the key of this cluster, or the port is not that for "
                     "clients with keys, 7603");
    }
}

/* Where clients with keys reach this server: as it was listed, else at the usual port. */
static void find_api(const struct source_servers *source, char api[FOUND_SERVER_MAX + 1])
{
    const struct introduction *introduction = &source->introduction;
    char host[128], port[8], endpoint[FOUND_SERVER_MAX + 1];
    for (uint32_t i = 0; i < introduction->count; i++)
        if (strcmp(introduction->at[i].peer.text, introduction->self.peer.text) == 0) {
            memcpy(api, introduction->at[i].endpoint, FOUND_SERVER_MAX + 1);
            return;
        }
    snprintf(endpoint, sizeof endpoint, "%.*s", (int)introduction->self.peer.endpoint_size,
             introduction->self.peer.text);
    if (probe_split(endpoint, host, port))
        server_address_print(host, "7603", api);
}

static void begin_join(struct source_servers *source, const struct introduction_decision *decision)
{
    const struct introduction_self *self = &source->introduction.self;
    uint64_t incarnation = source->join.incarnation;
    const char *bootstrap = source->introduction.at[decision->contact].endpoint;
    source->contact = decision->contact;
    join_begin(&source->join, bootstrap, source->credentials.name);
    source->join.is_member = decision->phase == INTRODUCTION_IS_MEMBER;
    source->join.role = source->base->role;
    source->join.stays_out = true;
    source->join.incarnation = incarnation;
    find_api(source, source->join.api);
    if (join_set_self(&source->join, SPAN_TEXT(self->peer.text), incarnation, "") != ERR_NONE)
        log_error("join_refused", kv_text("reason", source->join.reason));
}

static void send_join_request(struct source_servers *source)
{
    struct message message = {.type = MESSAGE_MEMBERS, .request = ++source->request};
    char operation[JOIN_REQUEST_MAX];
    if (source->join.state != JOIN_REQUESTING)
        return;
    join_request(&source->join, operation);
    if (operation[0] != '\0')
        message.members.ops.at[message.members.ops.count++] = SPAN_TEXT(operation);
    message.members.since = source->join.since;
    if (rpc_send(&source->conns[source->contact], &message) != ERR_NONE)
        source->join.state = JOIN_UNKNOWN; /* through another one */
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void log_reason(struct source_servers *source, const char *reason)
{
    if (reason[0] == '\0' || strcmp(source->logged_reason, reason) == 0)
        return;
    snprintf(source->logged_reason, sizeof source->logged_reason, "%s", reason);
    log_info("join_waits", kv_text("for", reason));
}

static void perform(struct source_servers *source, const struct introduction_decision *decision)
{
    bool joins = decision->phase == INTRODUCTION_JOINS || decision->phase == INTRODUCTION_IS_MEMBER;
    bool changed = source->phase != decision->phase;
    source->phase = decision->phase;
    if (changed || decision->phase == INTRODUCTION_FOUNDS)
        source->on_change(source->owner, false);
    log_reason(source, decision->reason);
    if (!joins)
        return;
    if (changed || source->join.state == JOIN_UNKNOWN)
        begin_join(source, decision);
    send_join_request(source);
    log_reason(source, source->join.is_removed
                           ? "an operator: this server was removed; `changeagent "
                             "member add` brings it back"
                           : source->join.reason);
}

/* Between two looks no connection stays open. */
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

static void step(void *owner)
{
    struct source_servers *source = owner;
    struct introduction_decision decision;
    if (source->done && now_ms(source) < source->look_due_ms) {
        close_conns(source);
        loop_move_timer(&source->base->loop, source->timer, source->look_due_ms - now_ms(source));
        return;
    }
    open_conns(source);
    if (now_ms(source) >= source->hello_due_ms) {
        source->decides = source->hello_due_ms != 0;
        source->hello_due_ms = now_ms(source) + HELLO_MS;
        send_hellos(source);
        source->on_change(source->owner, true);
    }
    if (!source->decides) /* the first replies are on their way */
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
}

bool source_servers_is_hint(const struct source_servers *source, uint32_t contact)
{
    return introduction_is_hint(&source->introduction, &source->introduction.at[contact],
                                source->phase);
}

/* ---- open and close -------------------------------------------------------------------------- */

static void add_address(struct source_servers *source, const char *endpoint)
{
    uint32_t dropped = source->introduction.dropped;
    introduction_add(&source->introduction, endpoint);
    if (source->introduction.dropped == dropped + 1 && dropped == 0)
        log_warn("address_dropped", kv_text("endpoint", endpoint), kv_u64("at_most", CONTACTS_MAX));
}

/* What the others said stays; connections are opened anew. */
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
    source->join.state = JOIN_UNKNOWN;
    source->phase = INTRODUCTION_WAITS;
    source->done = source->decides = false;
    source->hello_due_ms = 0;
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
