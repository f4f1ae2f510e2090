/* authority_folder.h - the directory in which the operator keeps a certificate authority.
 *
 *   authority.key   the secret key that signs certificates; no server ever reads it
 *   cluster.key     the secret key with which all servers authenticate themselves to clients
 *   issued          a line for each certificate (issued.h)
 *   NAME.cred       the credentials of NAME (common/credentials.h)
 *   public/NAME.cred  a copy of NAME.cred for publishing, if the file contains no secret
 *
 * A function that fails prints the reason on stderr. */
#ifndef AUTHORITY_AUTHORITY_FOLDER_H
#define AUTHORITY_AUTHORITY_FOLDER_H

#include "authority/issued.h"
#include "common/credentials.h"

enum { AUTHORITY_PATH_MAX = 3072 };

struct authority {
    const char *dir; /* borrowed */
    struct signing_keys keys;
    uint8_t cluster_public[KEY_SIZE], cluster_secret[KEY_SIZE];
    struct issued issued;
    /* The descriptor of the locked directory plus 1, so that 0 means that no lock is held. */
    int lock;
};

/* Reads the directory of an authority. If a NAME.cred contains a certificate of this authority that
 * the file `issued` lacks, the certificate is added to `authority->issued` in memory. If `locks` is
 * true, waits for an exclusive lock and holds it until authority_close. A caller that modifies the
 * directory must take this lock. */
bool authority_open(struct authority *authority, const char *dir, bool locks);

/* Creates and locks the directory of a new authority. To reuse an existing cluster key, set
 * `cluster_key` to the path of a key file or of a server's credentials. If `cluster_key` is NULL, a
 * new cluster key is generated. */
bool authority_make(struct authority *authority, const char *dir, const char *cluster_key);

void authority_close(struct authority *authority);

/* Removes the credentials files of a name, and marks the name's lines in `issued` so that
 * issued_save drops them. If a file cannot be removed, the lines are kept, because authority_open
 * would rebuild them from the remaining file. */
void authority_forget(struct authority *authority, struct span name);

/* Returns the lifetime in seconds of the certificate in `line`, or 0 if the lifetime is not known.
 * `line` is the newest line for its name in `issued`, and `until` is the expiry time of the
 * certificate. */
uint64_t authority_lifetime_s(const struct authority *authority, const struct issued_line *line,
                              uint64_t until);

/* Writes the path of the credentials file for `name` to `path`. */
void authority_path(const struct authority *authority, struct span name,
                    char path[AUTHORITY_PATH_MAX]);

#endif
