#include "client/c/credentials_renewal.h"

#include "client/c/client.h"

#include <stdlib.h>

enum { PAUSE_MS = 200, TICK_MS = 20 };

const char *credentials_renewal_certificate(const struct ca *ca)
{
    return ca->renewal != NULL ? ca->renewal->credentials.certificate : NULL;
}

void credentials_renewal_request(struct ca *ca)
{
    if (ca->renewal != NULL)
        ca->renewal->wanted = true;
}

/* The file is read at a tick, so the first one that may do it can still be ahead. */
uint64_t credentials_renewal_wait_ms(const struct ca *ca, uint64_t now_ms)
{
    const struct credentials_renewal *renewal = ca->renewal;
    if (renewal == NULL || !renewal->wanted)
        return 0;
    return (renewal->due_ms > now_ms ? renewal->due_ms - now_ms : 0) + TICK_MS;
}

void credentials_renewal_switch_server_key(struct ca *ca, uint8_t server_key[KEY_SIZE])
{
    if (ca->renewal != NULL)
        credentials_switch_server_key(&ca->renewal->credentials, server_key);
}

void credentials_renewal_close(struct ca *ca)
{
    if (ca->renewal != NULL)
        credentials_close(&ca->renewal->credentials);
    free(ca->renewal);
    ca->renewal = NULL;
}

/* The socket and the followers use these. */
static void set_keys(struct ca *ca, const struct credentials *from)
{
    memcpy(ca->own_keys.public_key, from->public_key, KEY_SIZE);
    memcpy(ca->own_keys.secret_key, from->secret_key, KEY_SIZE);
    keys_print(from->public_key, ca->key_texts[1]);
    keys_print(from->secret_key, ca->key_texts[2]);
}

static void connect_again(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        struct node *node = &ca->nodes[slot];
        uint8_t server_key[KEY_SIZE];
        memcpy(server_key, ca->renewal->credentials.server_keys[0], KEY_SIZE);
        conn_close(&node->conn);
        node->conn = (struct conn){.user = node};
        enum err err = conn_connect(&ca->socket, &node->conn, node->endpoint, server_key);
        if (err != ERR_NONE)
            client_log(ca, "cannot connect to", node->endpoint);
        endpoints_silent(&ca->endpoints, slot, now_ms);
    }
}

/* Each connection keeps the certificate that it showed. */
static void greet_again(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        ca->nodes[slot].denials = 0; /* they were about the earlier certificate */
        ca->nodes[slot].hello_ms = 0;
        endpoints_silent(&ca->endpoints, slot, now_ms);
    }
}

void credentials_renewal_tick(struct ca *ca, uint64_t now_ms)
{
    struct credentials_renewal *renewal = ca->renewal;
    char wrong[CREDENTIALS_WRONG_MAX];
    if (renewal == NULL || !renewal->wanted || now_ms < renewal->due_ms)
        return;
    renewal->wanted = false;
    renewal->due_ms = now_ms + PAUSE_MS;
    SCOPED(credentials) found = {0};
    if (credentials_read(&found, renewal->path, wrong) != ERR_NONE || !found.has_secret) {
        client_log(ca, "credentials not read again:", renewal->path);
        return;
    }
    bool has_new_key = memcmp(found.public_key, ca->own_keys.public_key, KEY_SIZE) != 0;
    if (strcmp(found.certificate, renewal->credentials.certificate) != 0)
        greet_again(ca, now_ms);
    renewal->credentials = found;
    if (!has_new_key)
        return;
    client_log(ca, "another key in", renewal->path);
    set_keys(ca, &found);
    connect_again(ca, now_ms);
}
