/* client.c - opens and closes a handle. */
#include "client/c/handle/client.h"

#include "client/c/nodes/credentials_load.h"
#include "common/clock.h"

#include <stdlib.h>

enum { TIMEOUT_MS = 30000, PATIENCE_MS = 1500, OUTSTANDING = 4096, TABLE_SIZE_MIN = 64 };

enum { HEARTBEAT_MS = 1760 }; /* two pings in a long poll of 5 s */

static bool parse_keys(struct ca *ca, const struct ca_options *options)
{
    const char *given[] = {options->server_key, options->public_key, options->secret_key};
    bool all = given[0] && given[1] && given[2];
    if (!all)
        return !given[0] && !given[1] && !given[2];
    for (size_t i = 0; i < COUNT_OF(given); i++) {
        if (strlen(given[i]) != 40)
            return false;
        memcpy(ca->key_texts[i], given[i], 41);
    }
    ca->keys = (struct curve_keys_text){ca->key_texts[0], ca->key_texts[1], ca->key_texts[2]};
    return keys_parse(SPAN_TEXT(ca->key_texts[0]), ca->server_key) == ERR_NONE &&
           keys_parse(SPAN_TEXT(ca->key_texts[1]), ca->own_keys.public_key) == ERR_NONE &&
           keys_parse(SPAN_TEXT(ca->key_texts[2]), ca->own_keys.secret_key) == ERR_NONE;
}

static bool check_options(struct ca *ca, const struct ca_options *options)
{
    static const struct ca_options none;
    ca->options = options != NULL ? *options : none;
    if (!parse_keys(ca, &ca->options))
        return false;
    ca->is_timeout_fixed = ca->options.timeout_ms != 0;
    if (ca->options.timeout_ms == 0)
        ca->options.timeout_ms = TIMEOUT_MS;
    if (ca->options.patience_ms == 0)
        ca->options.patience_ms = PATIENCE_MS;
    if (ca->options.outstanding == 0)
        ca->options.outstanding = OUTSTANDING;
    return ca->options.outstanding <= CLIENT_SLOTS_MAX / 2;
}

static void on_unproven(void *owner, struct conn *conn, bool is_theirs)
{
    if (!is_theirs)
        return;
    credentials_renewal_request(owner); /* the file may have another one by now */
    credentials_renewal_switch_server_key(owner, conn->server_key);
}

static void on_up(void *owner, struct conn *conn)
{
    struct ca *ca = owner;
    struct node *node = conn->user;
    node->hello_ms = node->hello_repeats = 0;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (ca->endpoints.at[slot].is_closed) /* the cluster key may have been replaced */
            memcpy(ca->nodes[slot].conn.server_key, conn->server_key, KEY_SIZE);
    ca->progress_ms = conn->received_ms;
    ca->tick_due_ms = 0;
}

static void on_down(void *owner, struct conn *conn, enum err err)
{
    struct ca *ca = owner;
    ca->tick_due_ms = 0;
}

static enum ca_code open_parts(struct ca *ca, const char *const *endpoints, size_t count)
{
    ca->txids = txid_open();
    ca->change_bytes_max = MiB(1);
    ca->body_bytes_max = MiB(4);
    ca->table_size = TABLE_SIZE_MIN;
    ca->handlers = rpc_handlers;
    ca->handlers.unproven = on_unproven;
    ca->handlers.heartbeat_ms = HEARTBEAT_MS;
    ca->handlers.up = on_up;
    ca->handlers.down = on_down;
    ca->table = calloc(ca->table_size, sizeof(struct client_request *));
    if (ca->table == NULL ||
        zmtp_socket_open(&ca->socket, &ca->handlers, ca->keys.server != NULL ? &ca->own_keys : NULL,
                         NULL, ca) != ERR_NONE)
        return CA_NOMEM;
    return node_list_open(ca, endpoints, count);
}

enum ca_code ca_open(const char *const *endpoints, size_t count, const struct ca_options *options,
                     struct ca **handle)
{
    *handle = NULL;
    if (count == 0 || count > ENDPOINTS_MAX)
        return CA_USAGE;
    for (size_t i = 0; i < count; i++)
        if (endpoints[i] == NULL || strlen(endpoints[i]) >= ADDRESS_TEXT_MAX)
            return CA_USAGE;
    struct ca *ca = calloc(1, sizeof *ca);
    if (ca == NULL)
        return CA_NOMEM;
    enum ca_code code = check_options(ca, options) ? open_parts(ca, endpoints, count) : CA_USAGE;
    if (code != CA_OK)
        ca_close(ca);
    else
        *handle = ca;
    return code;
}

static void free_request(struct client_request *request)
{
    bytes_close(&request->buffer);
    free(request);
}

static void free_requests(struct ca *ca)
{
    for (struct client_request *request; (request = requests_pop(&ca->finished)) != NULL;)
        free_request(request);
    for (uint64_t at = 0; ca->table != NULL && at < ca->table_size; at++)
        if (ca->table[at] != NULL)
            free_request(ca->table[at]);
    while (ca->unused != NULL) {
        struct client_request *request = ca->unused;
        ca->unused = request->next;
        free_request(request);
    }
    free(ca->table);
}

void ca_close(struct ca *ca)
{
    if (ca == NULL)
        return;
    while (ca->follows != NULL)
        ca_follow_close(ca->follows);
    while (ca->watches != NULL)
        ca_watch_close(ca->watches);
    free_requests(ca);
    zmtp_socket_close(&ca->socket);
    node_list_close(ca);
    sub_socket_context_close(ca->context);
    txid_close(ca->txids);
    memset(ca->key_texts, 0, sizeof ca->key_texts);
    keys_close(&ca->own_keys);
    credentials_renewal_close(ca);
    free(ca);
}

/* ---- credentials ----------------------------------------------------------------------------- */

/* Opens a handle with a file of credentials. */

static enum ca_code refuse(const struct ca_options *options, const char *why)
{
    if (options->log != NULL)
        options->log(options->log_owner, why);
    return CA_USAGE;
}

enum ca_code ca_open_certificate(const char *const *endpoints, size_t count, const char *path,
                                 const char *key_file, const struct ca_options *options,
                                 struct ca **handle)
{
    struct ca_options all = options != NULL ? *options : (struct ca_options){0};
    struct credentials_renewal *renewal = calloc(1, sizeof *renewal);
    char wrong[CREDENTIALS_WRONG_MAX], texts[3][KEY_TEXT_SIZE];
    *handle = NULL;
    if (renewal == NULL)
        return CA_NOMEM;
    struct credentials *from = &renewal->credentials;
    enum ca_code code = CA_OK;
    if (path == NULL || strlen(path) >= sizeof renewal->path ||
        (key_file != NULL && strlen(key_file) >= sizeof renewal->key_file))
        code = refuse(&all, "credentials: the path must have at most 4095 bytes");
    else if (!credentials_load(path, key_file, NULL, from, wrong))
        code = refuse(&all, wrong);
    if (code == CA_OK) {
        memcpy(renewal->path, path, strlen(path) + 1);
        if (key_file != NULL)
            memcpy(renewal->key_file, key_file, strlen(key_file) + 1);
        keys_print(from->server_keys[0], texts[0]);
        keys_print(from->public_key, texts[1]);
        keys_print(from->secret_key, texts[2]);
        all.server_key = texts[0];
        all.public_key = texts[1];
        all.secret_key = texts[2];
        code = ca_open(endpoints, count, &all, handle);
        explicit_bzero(texts, sizeof texts);
    }
    if (code != CA_OK) {
        credentials_close(from);
        free(renewal);
        return code;
    }
    (*handle)->renewal = renewal;
    credentials_renewal_warn(*handle, wrong);
    return CA_OK;
}

enum ca_code ca_open_credentials(const char *const *endpoints, size_t count, const char *path,
                                 const struct ca_options *options, struct ca **handle)
{
    return ca_open_certificate(endpoints, count, path, NULL, options, handle);
}
