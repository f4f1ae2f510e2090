/* authority_folder.h - the folder of an authority, which the operator keeps.
 *
 *   authority.key   the secret key that signs; no server ever reads it
 *   cluster.key     the secret key that all servers of the cluster prove to clients
 *   issued          a line for each certificate (issued.h)
 *   NAME.cred       the credentials of NAME (common/credentials.h)
 *   public/NAME.cred  a copy of those that contain no secret, to be published
 *
 * Functions that fail have said on stderr why. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_FOLDER_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_FOLDER_H

#include "cmd/changeagent/admin/issued.h"
#include "common/credentials.h"

enum { AUTHORITY_PATH_MAX = 3072 };

struct authority {
    const char *dir; /* lent */
    struct signing_keys keys;
    uint8_t cluster_public[KEY_SIZE], cluster_secret[KEY_SIZE];
    struct issued issued;
    int lock; /* the descriptor of the locked directory, plus 1 */
};

/* Reads a folder. A certificate of this authority that is in a NAME.cred but not in `issued` is
 * treated as if it were. To change the folder, set `locks`: that waits for other commands that
 * change it, and makes them wait until authority_close. */
bool authority_open(struct authority *authority, const char *dir, bool locks);

/* Makes and locks one with new keys. `cluster_key` may name a key file, or credentials of a server,
 * whose cluster key is taken over; NULL: it gets a new one. */
bool authority_make(struct authority *authority, const char *dir, const char *cluster_key);

void authority_close(struct authority *authority);

/* Removes the files of a name, and then marks its lines for removal by issued_save. If a file
 * cannot be removed, the lines stay, because authority_open would restore them. */
void authority_forget(struct authority *authority, struct span name);

/* Returns the number of seconds for which the newest certificate of a name was signed, or 0 if that
 * is not known. `until` is its end. */
uint64_t authority_lifetime_s(const struct authority *authority, const struct issued_line *line,
                              uint64_t until);

/* Prints the path of the credentials of a name. */
void authority_path(const struct authority *authority, struct span name,
                    char path[AUTHORITY_PATH_MAX]);

#endif
