/* credentials_renewal.h - reloads the credentials file, which holds a handle's keys and
 * certificate.
 *
 * The file is read again when a node denies a request, because the certificate may have been
 * renewed or the key replaced. If the secret key is in a separate key file, the credentials file is
 * also read every few seconds, so that a valid renewal is not missed. */
#ifndef CLIENT_C_NODES_CREDENTIALS_RENEWAL_H
#define CLIENT_C_NODES_CREDENTIALS_RENEWAL_H

#include "common/credentials.h"

#include <stdbool.h>
#include <stdint.h>

struct ca;

struct credentials_renewal {
    char path[CREDENTIALS_PATH_MAX];
    char key_file[CREDENTIALS_PATH_MAX]; /* empty if there is no key file */
    char warning[CREDENTIALS_WRONG_MAX]; /* the last warning that was logged */
    struct credentials credentials;      /* the most recently loaded credentials */
    bool wanted;
    uint64_t due_ms; /* earliest time for reading the file again */
};

/* Returns the certificate to present, or NULL if the handle has none. The string is borrowed. */
const char *credentials_renewal_certificate(const struct ca *ca);

/* Logs a warning of credentials_load, unless it is empty or the same as the last one. */
void credentials_renewal_warn(struct ca *ca, const char warning[CREDENTIALS_WRONG_MAX]);

/* Requests a reload of the file. Call this when a node denies access. */
void credentials_renewal_request(struct ca *ca);

/* Returns how many milliseconds to wait for a requested reload to complete, or 0 if no reload was
 * requested. */
uint64_t credentials_renewal_wait_ms(const struct ca *ca, uint64_t now_ms);

/* Reloads the file if that is due. If the client's key has changed, reopens all connections. */
void credentials_renewal_tick(struct ca *ca, uint64_t now_ms);

/* Switches `server_key` to the alternative server key listed in the credentials file. Call this
 * when a server does not have the expected key, which can happen while the cluster rotates its
 * key. */
void credentials_renewal_switch_server_key(struct ca *ca, uint8_t server_key[KEY_SIZE]);

void credentials_renewal_close(struct ca *ca);

#endif
