#include "discovery/server_check.h"

#include "common/clock.h"
#include "common/endpoint.h"
#include "common/restore_conflict.h"
#include "protocol/log/cursor.h"
#include "protocol/message.h"
#include "protocol/net/tcp_path.h"

#include <stdio.h>

enum { STEP_MS = 300, LONGEST_MS = 6000 }; /* LONGEST_MS is longer than an election */

/* Checks whether the history id that a server has reported conflicts with restoring the backup (see
 * restore_conflict.h). A server that is starting, or is in no cluster, replies without a history
 * id. */
static void take_history(struct server_check *check, struct contact_check *at, struct span text)
{
    uint64_t history = 0;
    at->is_clear =
        !cursor_parse_history(text, &history) ||
        !restore_conflict_with_history(at->conn.endpoint, history, check->backup_history);
    if (!at->is_clear)
        loop_stop(&check->base->loop, EXIT_CONFIG);
}

/* Handles a reply. The `head` request is linearizable, so a successful reply means that a majority
 * has confirmed the leader. */
static void on_message(void *owner, struct conn *from, const struct zmtp_message *frames)
{
    struct server_check *check = owner;
    struct contact_check *at = from->user;
    struct message message;
    struct span body;
    if (!rpc_receive(frames, &body) || message_decode_map(body, &message, NULL) != ERR_NONE)
        return;
    if (message.type == MESSAGE_HELLO_IS && check->backup_history != NULL)
        take_history(check, at, message.hello_is.history);
    else if (message.type == MESSAGE_HEAD_IS)
        loop_stop(&check->base->loop, EXIT_DONE);
    else if (message.type == MESSAGE_FAILED)
        snprintf(at->answer, sizeof at->answer, "%.*s", (int)message.failed.detail.size,
                 (const char *)message.failed.detail.data);
}

static void on_unproven(void *owner, struct conn *conn, bool is_theirs)
{
    const struct server_check *check = owner;
    if (is_theirs)
        credentials_switch_server_key(&check->credentials, conn->server_key);
}

static void report(const struct server_check *check)
{
    fprintf(stderr,
            "changeagentd: this server keeps its key, because the others have no leader without "
            "it; start those that are down, and where only two servers vote, add a third first\n");
    if (check->waits_for[0] != '\0')
        fprintf(stderr, "  waited for %s\n", check->waits_for);
    for (uint32_t i = 0; i < check->count; i++) {
        const struct contact_check *at = &check->at[i];
        fprintf(stderr, "  %s: %s\n", at->conn.endpoint,
                at->answer[0] != '\0'      ? at->answer
                : at->conn.failure != NULL ? at->conn.failure
                                           : "it does not reply");
    }
}

/* Returns true if the check has timed out. A distant server gets extra time, because it needs
 * several round trips to connect and reply. */
static bool is_over(const struct server_check *check)
{
    uint64_t allowance_ms = 0;
    for (uint32_t i = 0; i < check->count; i++)
        allowance_ms =
            max_u64(allowance_ms, tcp_path_allowance_ms(tcp_path_of(check->at[i].conn.fd)));
    return check->base->loop.now_ms >= check->end_ms + allowance_ms;
}

static void ask_leader(void *owner)
{
    struct server_check *check = owner;
    struct message hello = {.type = MESSAGE_HELLO}, head = {.type = MESSAGE_HEAD};
    hello.hello.certificate = SPAN_TEXT(check->credentials.certificate);
    head.head.consistency = SPAN_TEXT("linearizable");
    for (uint32_t i = 0; i < check->count; i++)
        if (rpc_send(&check->at[i].conn, &hello) == ERR_NONE)
            (void)!rpc_send(&check->at[i].conn, &head); /* resent on the next timer tick */
    if (!is_over(check))
        return;
    report(check);
    loop_stop(&check->base->loop, EXIT_RETRY);
}

/* Asks the servers for their history ids. A DNS or Kubernetes lookup can find more servers at any
 * time, so if `has_lookup` is set, the check succeeds only at its deadline. */
static void ask_history(void *owner)
{
    struct server_check *check = owner;
    struct loop *loop = &check->base->loop;
    struct message hello = {.type = MESSAGE_HELLO};
    bool is_late = is_over(check), is_done = is_late || !check->has_lookup;
    hello.hello.certificate = SPAN_TEXT(check->credentials.certificate);
    for (uint32_t i = 0; i < check->count; i++) {
        struct contact_check *at = &check->at[i];
        if (at->is_clear)
            continue;
        if (!is_late)
            (void)!rpc_send(&at->conn, &hello); /* resent on the next timer tick */
        else if (restore_conflict_with_unknown(at->conn.endpoint))
            loop_stop(loop, EXIT_CONFIG);
        else
            continue;
        is_done = false;
    }
    if (is_done)
        loop_stop(loop, EXIT_DONE);
}

void server_check_add(struct server_check *check, const char *endpoint)
{
    for (uint32_t i = 0; i < check->count; i++)
        if (strcmp(check->at[i].conn.endpoint, endpoint) == 0)
            return;
    if (check->count == CONTACTS_MAX)
        return;
    struct contact_check *at = &check->at[check->count];
    at->conn.user = at;
    const uint8_t *key =
        check->base->credentials != NULL ? check->credentials.server_keys[0] : NULL;
    check->count += conn_connect(&check->socket, &at->conn, endpoint, key) == ERR_NONE;
}

static enum err read_credentials(struct server_check *check)
{
    struct credentials *credentials = &check->credentials;
    char wrong[CREDENTIALS_WRONG_MAX] = "there are none";
    if (check->base->credentials != NULL &&
        credentials_read(credentials, check->base->credentials, wrong) == ERR_NONE) {
        memcpy(check->keys.public_key, credentials->public_key, KEY_SIZE);
        memcpy(check->keys.secret_key, credentials->secret_key, KEY_SIZE);
        return credentials->has_secret ? ERR_NONE : keys_read(&check->keys, check->base->data);
    }
    fprintf(stderr, "node/credentials: %s\n", wrong);
    return ERR_CONFIG;
}

enum err server_check_open(struct server_check *check, struct service_base *base)
{
    char endpoint[SERVER_ADDRESS_MAX];
    const char *reason;
    check->base = base;
    check->handlers = rpc_handlers;
    check->handlers.message = on_message;
    check->handlers.unproven = on_unproven;
    bool asks_leader = check->backup_history == NULL;
    bool has_keys = asks_leader || base->credentials != NULL;
    if (has_keys)
        TRY(read_credentials(check));
    if (asks_leader && base->servers.count == 0 && base->join == NULL && base->srv == NULL &&
        base->kubernetes == NULL) {
        fprintf(stderr,
                "changeagentd: --new-key asks the other servers whether they have a leader: "
                "add --server HOST for each\n");
        return ERR_CONFIG;
    }
    TRY(zmtp_socket_open(&check->socket, &check->handlers, has_keys ? &check->keys : NULL,
                         &base->loop, check));
    for (uint32_t i = 0; i < base->servers.count; i++)
        if (server_address_parse(base->servers.at[i], endpoint, &reason))
            server_check_add(check, endpoint);
    if (base->join != NULL)
        server_check_add(check, base->join);
    check->end_ms = clock_now_ms() + (asks_leader ? LONGEST_MS : RESTORE_CONFLICT_REPLY_MS);
    check->has_lookup = base->srv != NULL || base->kubernetes != NULL || base->servers.count == 1;
    loop_add_timer(&base->loop, STEP_MS / 10, STEP_MS, asks_leader ? ask_leader : ask_history,
                   check);
    return ERR_NONE;
}

void server_check_close(struct server_check *check)
{
    zmtp_socket_close(&check->socket);
    keys_close(&check->keys);
    credentials_close(&check->credentials);
}
