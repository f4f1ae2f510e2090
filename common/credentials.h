/* credentials.h - the credentials file, which contains everything that a client or a server needs
 * to connect to a cluster: its key pair, its certificate, and the public keys that it trusts.
 *
 *   credentials
 *       version = 1
 *       role = "client"                     server, client or operator
 *       name = "billing"
 *       public-key = "…"                    in Z85, like all CURVE keys in this file
 *       secret-key = "…"                    absent if the key was generated elsewhere
 *       certificate = "…"                   see protocol/log/certificate.h
 *       server-key = "…"                    the cluster's public key
 *       authority = "…"                     the public key of the certificate authority
 *       cluster-secret = "…"                servers only: the secret of the first server-key
 *
 * The certificate and the authority keys are in base64url. During a key rotation, server-key and
 * authority may each appear twice.
 *
 * `changeagent authority` writes these files. Whether a certificate is valid is decided elsewhere.
 */
#ifndef COMMON_CREDENTIALS_H
#define COMMON_CREDENTIALS_H

#include "common/keys.h"
#include "common/signature.h"

enum {
    CREDENTIALS_KEYS_MAX = 2,
    CREDENTIALS_CERTIFICATE_MAX = 4096,
    CREDENTIALS_NAME_MAX = 100,
    CREDENTIALS_PATH_MAX = 4096,
    CREDENTIALS_WRONG_MAX = 512,
};

struct credentials {
    char role[16], name[CREDENTIALS_NAME_MAX + 1];
    uint8_t public_key[KEY_SIZE], secret_key[KEY_SIZE];
    bool has_secret;
    char certificate[CREDENTIALS_CERTIFICATE_MAX + 1];
    uint8_t server_keys[CREDENTIALS_KEYS_MAX][KEY_SIZE];
    uint32_t server_key_count;
    uint8_t authorities[CREDENTIALS_KEYS_MAX][SIGNING_KEY_SIZE];
    uint32_t authority_count;
    uint8_t cluster_secret[KEY_SIZE];
    bool has_cluster_secret;
};

/* Reads the file `path`, or HOSTNAME.cred in it if `path` is a directory. After an error, `wrong`
 * holds a message with the file, line, cause and remedy. Returns ERR_DENIED if other users can
 * write the file or read a secret in it, ERR_CONFIG if it is corrupt or not a credentials file,
 * ERR_NOT_FOUND or ERR_NOMEM. */
MUST_USE enum err credentials_read(struct credentials *credentials, const char *path,
                                   char wrong[CREDENTIALS_WRONG_MAX]);

/* Parses the content of a credentials file. Returns false if it is invalid. */
bool credentials_parse(struct credentials *credentials, struct span text);

/* These functions return true if `next` lists an authority, or a cluster public key, that `last`
 * does not list. */
bool credentials_add_authority(const struct credentials *last, const struct credentials *next);
bool credentials_add_server_key(const struct credentials *last, const struct credentials *next);

/* Reads the secret key of a key file (keys.h) or of a credentials file. Returns the same errors as
 * credentials_read. */
MUST_USE enum err credentials_read_key(uint8_t secret_key[KEY_SIZE], const char *path,
                                       char wrong[CREDENTIALS_WRONG_MAX]);

/* Returns true if the credentials contain no secret, so that their file may be world-readable. */
bool credentials_are_public(const struct credentials *credentials);

/* Appends the credentials to `out` in the file format. The caller must wipe `out`. */
void credentials_print(const struct credentials *from, struct bytes *out);

/* Replaces the file atomically, with mode 0644 if the credentials are public and 0600 otherwise.
 * Returns ERR_IO with errno set, or ERR_NOMEM. */
MUST_USE enum err credentials_write(const struct credentials *credentials, const char *path);

void credentials_close(struct credentials *credentials); /* zeroes the struct and its secrets */

/* Replaces `server_key` with the other cluster key in the credentials, if there are two. Call it
 * when a server fails to authenticate with `server_key`: during a key rotation, the server may be
 * using the other key. */
void credentials_switch_server_key(const struct credentials *credentials,
                                   uint8_t server_key[KEY_SIZE]);

/* curve_keys_new generates a key pair. curve_keys_complete derives the public key from a secret
 * key. */
void curve_keys_new(uint8_t public_key[KEY_SIZE], uint8_t secret_key[KEY_SIZE]);
void curve_keys_complete(uint8_t public_key[KEY_SIZE], const uint8_t secret_key[KEY_SIZE]);

#endif
