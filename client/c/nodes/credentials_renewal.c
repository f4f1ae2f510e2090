#include "client/c/nodes/credentials_renewal.h"

#include "client/c/handle/client.h"
#include "client/c/nodes/credentials_load.h"
#include "client/private.h"
#include "common/clock.h"
#include "protocol/log/certificate.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PAUSE_MS = 200, TICK_MS = 20, REREAD_MS = 2000, DAY_S = 86400 };

const char *credentials_renewal_certificate(const struct ca *ca)
{
    return ca->renewal != NULL ? ca->renewal->credentials.certificate : NULL;
}

const char *credentials_name(const struct ca *ca)
{
    bool is_client = ca->renewal != NULL && strcmp(ca->renewal->credentials.role, "client") == 0;
    return is_client ? ca->renewal->credentials.name : NULL;
}

bool credentials_expiry_warning(const struct ca *ca, uint64_t now_s,
                                char text[CREDENTIALS_WARNING_MAX])
{
    const char *certificate = credentials_renewal_certificate(ca);
    uint64_t until = certificate != NULL ? certificate_until(SPAN_TEXT(certificate)) : 0;
    if (until == 0 || until > now_s + CERTIFICATE_WARNING_S)
        return false;
    char when[48] = "has expired";
    unsigned days = (unsigned)(sub_or_zero(until, now_s) / DAY_S) + 1;
    if (until > now_s)
        snprintf(when, sizeof when, "expires within %u day%s", days, days > 1 ? "s" : "");
    snprintf(text, CREDENTIALS_WARNING_MAX,
             "the certificate of %s %s; renew it with `changeagent authority sign`",
             ca->renewal->credentials.name, when);
    return true;
}

static bool has_server_key(const struct credentials *credentials, const uint8_t key[KEY_SIZE])
{
    for (uint32_t i = 0; i < credentials->server_key_count; i++)
        if (memcmp(credentials->server_keys[i], key, KEY_SIZE) == 0)
            return true;
    return false;
}

/* Returns true if the same authority has signed both certificates. A credentials file lists the
 * signer of its certificate as its first authority. */
static bool has_same_signer(const struct credentials *a, const struct credentials *b)
{
    return memcmp(a->authorities[0], b->authorities[0], SIGNING_KEY_SIZE) == 0;
}

const char *credentials_lockout(const struct ca *ca, const struct credentials *last,
                                const struct credentials *next)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        const struct conn *conn = &ca->nodes[slot].conn;
        if (conn->up && has_server_key(last, conn->server_key) &&
            !has_server_key(next, conn->server_key))
            return "it lacks the cluster key that a server still presents";
    }
    bool is_proven = ca->renewal != NULL && has_same_signer(&ca->renewal->credentials, next);
    if (!is_proven && !has_same_signer(last, next))
        return "another authority has signed it, which the servers may not trust yet";
    return NULL;
}

void credentials_renewal_warn(struct ca *ca, const char warning[CREDENTIALS_WRONG_MAX])
{
    char line[CREDENTIALS_WRONG_MAX + 64];
    bool is_new = warning[0] != '\0' && strcmp(warning, ca->renewal->warning) != 0;
    snprintf(ca->renewal->warning, sizeof ca->renewal->warning, "%s", warning);
    snprintf(line, sizeof line, "certificate warning: %s; using the last good one", warning);
    if (is_new && ca->options.log != NULL)
        ca->options.log(ca->options.log_owner, line);
}

void credentials_read_again(struct ca *ca)
{
    if (ca->renewal == NULL || ca->renewal->key_file[0] == '\0')
        return;
    ca->renewal->wanted = true;
    ca->renewal->due_ms = 0;
    credentials_renewal_tick(ca, clock_now_ms());
}

/* Only a warning about the credentials file counts as a rejection; a warning about the saved copy,
 * KEYFILE.cred, does not. Each warning starts with the path of its file, truncated to 200 bytes, so
 * the path tells the two cases apart. */
bool credentials_rejection(const struct ca *ca, char text[CREDENTIALS_REJECTION_MAX])
{
    const struct credentials_renewal *renewal = ca->renewal;
    if (renewal == NULL || renewal->warning[0] == '\0')
        return false;
    size_t size = strnlen(renewal->path, 200);
    if (strncmp(renewal->warning, renewal->path, size) != 0 || access(renewal->path, F_OK) != 0)
        return false;
    const char *slash = memrchr(renewal->warning, '/', size);
    snprintf(text, CREDENTIALS_REJECTION_MAX, "certificate rejected: %.200s",
             slash != NULL ? slash + 1 : renewal->warning);
    return true;
}

void credentials_renewal_request(struct ca *ca)
{
    if (ca->renewal != NULL)
        ca->renewal->wanted = true;
}

/* TICK_MS is added because the file is read only at the first tick after the reload is due. */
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

/* Updates the handle's copies of the key pair, which the socket and the followers use. */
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
        if (ca->endpoints.at[slot].is_closed) {
            memcpy(node->conn.server_key, server_key, KEY_SIZE);
            continue;
        }
        conn_close(&node->conn);
        node->conn = (struct conn){.user = node};
        enum err err = conn_connect(&ca->socket, &node->conn, node->endpoint, server_key);
        if (err != ERR_NONE)
            client_log(ca, "cannot connect to", node->endpoint);
        endpoints_silent(&ca->endpoints, slot, now_ms);
    }
}

/* Schedules a new hello on every connection, to present the new certificate. A node keeps using the
 * certificate from a connection's last hello. */
static void greet_again(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        ca->nodes[slot].denials = 0; /* the denials concerned the previous certificate */
        ca->nodes[slot].hello_ms = 0;
        endpoints_silent(&ca->endpoints, slot, now_ms);
    }
}

void credentials_renewal_tick(struct ca *ca, uint64_t now_ms)
{
    struct credentials_renewal *renewal = ca->renewal;
    char wrong[CREDENTIALS_WRONG_MAX];
    if (renewal == NULL)
        return;
    const char *key_file = renewal->key_file[0] != '\0' ? renewal->key_file : NULL;
    bool is_due = renewal->wanted ? now_ms >= renewal->due_ms
                                  : key_file != NULL && now_ms >= renewal->due_ms + REREAD_MS;
    if (!is_due)
        return;
    renewal->wanted = false;
    renewal->due_ms = now_ms + PAUSE_MS;
    SCOPED(credentials) found = {0};
    if (!credentials_load(renewal->path, key_file, &renewal->credentials, &found, wrong)) {
        client_log(ca, "credentials not read again:", renewal->path);
        return;
    }
    credentials_renewal_warn(ca, wrong);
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
