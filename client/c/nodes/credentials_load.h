/* credentials_load.h - finds the credentials that a client uses.
 *
 * Without a separate file for the secret key, the credentials file is used as it is. With a key
 * file, the credentials file contains no secret and may have been delivered through the cluster
 * itself, so it is not trusted. It is accepted only if it is a valid renewal of the last good
 * credentials. KEYFILE.cred, if it exists, keeps the last good credentials across restarts. */
#ifndef CLIENT_C_NODES_CREDENTIALS_LOAD_H
#define CLIENT_C_NODES_CREDENTIALS_LOAD_H

#include "common/credentials.h"

/* Fills `found`, including its secret key, and updates KEYFILE.cred. `current` points to the
 * credentials in use. Both `key_file` and `current` may be NULL. Returns false if there are no
 * usable credentials. On failure, `wrong` contains the error message. On success, `wrong` is empty
 * or contains a warning. */
bool credentials_load(const char *path, const char *key_file, const struct credentials *current,
                      struct credentials *found, char wrong[CREDENTIALS_WRONG_MAX]);

#endif
