/* authority_folder.h - the folder of an authority, which the operator keeps.
 *
 *   authority.key   the secret key that signs; no server ever reads it
 *   cluster.key     the secret key that all servers of the cluster prove to clients
 *   issued          a line for each certificate: STATE ROLE NAME PUBLICKEY END CERTIFICATE LIFETIME
 *                   (in seconds; earlier releases did not write it)
 *   NAME.cred       the credentials of NAME (common/credentials.h)
 *   public/NAME.cred  a copy of those that contain no secret, to be published
 *
 * Functions that fail have said on stderr why. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_FOLDER_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_FOLDER_H

#include "common/credentials.h"
#include "protocol/log/certificate.h"

enum { AUTHORITY_PATH_MAX = 3072, AUTHORITY_END_SIZE = 21 };

struct authority {
    const char *dir; /* lent */
    struct signing_keys keys;
    uint8_t cluster_public[KEY_SIZE], cluster_secret[KEY_SIZE];
    struct bytes issued;  /* the text of that file */
    struct issued *lines; /* of that text */
    size_t line_count;
    struct bytes added; /* lines that authority_save will append */
    int lock;           /* the descriptor of the locked directory, plus 1 */
};

/* A line of `issued`, lent from its text. */
struct issued {
    bool revoked;
    struct span role, name, key, certificate;
    struct span lifetime; /* may be empty */
};

/* Reads a folder. A certificate of this authority that is in a NAME.cred but not in `issued` is
 * treated as if it were. To change the folder, set `locks`: that waits for other commands that
 * change it, and makes them wait until authority_close. */
bool authority_open(struct authority *authority, const char *dir, bool locks);

/* Makes and locks one with new keys. `cluster_key` may name a key file, or credentials of a server,
 * whose cluster key is taken over; NULL: it gets a new one. */
bool authority_make(struct authority *authority, const char *dir, const char *cluster_key);

void authority_close(struct authority *authority);

/* Reads the next line from `*rest`, which is `issued` at first. False: the end. */
bool authority_next(struct span *rest, struct issued *line);

/* The newest line of this name. False: there is none. */
bool authority_find(const struct authority *authority, struct span name, struct issued *line);

/* Returns true if no later line has the name of this one, which is an element of `lines`. */
bool authority_is_newest(const struct authority *authority, const struct issued *line);

/* Returns the first line with this key, or NULL. With `is_revoked`, only a revoked line counts. */
const struct issued *authority_find_key(const struct authority *authority, struct span key,
                                        bool is_revoked);

/* Notes a certificate, which the functions above find after authority_save. */
void authority_add(struct authority *authority, const struct certificate *certificate,
                   struct span text, uint64_t lifetime_s);

/* Inserts a line for a key whose certificate is lost, so that it can be revoked until `until`. */
void authority_add_lost(struct authority *authority, struct span name, const uint8_t key[KEY_SIZE],
                        uint64_t until);

/* Writes `issued` durably. Lines that were borrowed become invalid. */
bool authority_save(struct authority *authority);

/* Marks the lines of a name, and with `key` only those of this key, as revoked, and saves. */
bool authority_mark_revoked(struct authority *authority, struct span name, struct span key);

/* Writes NAME.cred, and writes or removes its public copy. */
bool authority_write(const struct authority *authority, const struct credentials *credentials);

/* Returns the number of seconds for which the newest certificate of a name was signed, or 0 if that
 * is not known. `until` is its end. */
uint64_t authority_lifetime_s(const struct authority *authority, const struct issued *line,
                              uint64_t until);

/* Prints the path of the credentials of a name. */
void authority_path(const struct authority *authority, struct span name,
                    char path[AUTHORITY_PATH_MAX]);

/* Prints seconds since 1970 as a date with time, in UTC. */
void authority_print_end(uint64_t until, char text[AUTHORITY_END_SIZE]);

#endif
