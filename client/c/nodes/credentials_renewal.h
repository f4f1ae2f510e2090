/* credentials_renewal.h - the credentials file of a handle: its keys and its certificate.
 *
 * The file is read again when a node refuses what this client asked for: then its certificate was
 * renewed, or it got another key. With a key file it is also read every few seconds, so that a good
 * renewal is not missed. */
#ifndef CLIENT_C_NODES_CREDENTIALS_RENEWAL_H
#define CLIENT_C_NODES_CREDENTIALS_RENEWAL_H

#include "common/credentials.h"

#include <stdbool.h>
#include <stdint.h>

struct ca;

struct credentials_renewal {
    char path[CREDENTIALS_PATH_MAX];
    char key_file[CREDENTIALS_PATH_MAX]; /* or empty */
    char warning[CREDENTIALS_WRONG_MAX]; /* the last one that was logged */
    struct credentials credentials;      /* as read last */
    bool wanted;
    uint64_t due_ms; /* not before */
};

/* Lends the certificate to show; NULL: this handle has none. */
const char *credentials_renewal_certificate(const struct ca *ca);

/* Logs a warning of credentials_load, unless it is empty or the same as the last one. */
void credentials_renewal_warn(struct ca *ca, const char warning[CREDENTIALS_WRONG_MAX]);

/* A node has refused something. */
void credentials_renewal_request(struct ca *ca);

/* In how many ms it will have been read, if that was requested. */
uint64_t credentials_renewal_wait_ms(const struct ca *ca, uint64_t now_ms);

/* Reads the file if that was requested. With another key, all connections are opened anew. */
void credentials_renewal_tick(struct ca *ca, uint64_t now_ms);

/* A server does not have the key that we expect: while the cluster replaces its key, the other one
 * in the file may be right. */
void credentials_renewal_switch_server_key(struct ca *ca, uint8_t server_key[KEY_SIZE]);

void credentials_renewal_close(struct ca *ca);

#endif
