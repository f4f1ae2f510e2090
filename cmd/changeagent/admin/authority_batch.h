/* authority_batch.h - the credentials files that one command has signed, until they are written. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_BATCH_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_BATCH_H

#include "cmd/changeagent/admin/authority_folder.h"

/* Zeroed is empty. The counts are for the warnings of authority_batch_write. */
struct authority_batch {
    struct string_table names, keys;
    struct bytes files;     /* by the number of the name */
    struct bytes holders;   /* the number of the first name of each key */
    size_t moved_count;     /* the file with the secret key has left the folder */
    size_t shortened_count; /* without a secret, and expiring before the former certificate */
    size_t widened_count;   /* without a secret, and trusting more than the former file */
    size_t narrowed_count;  /* no longer trusting an authority or a cluster key */
};

/* Copies the credentials. They replace those of the same name. */
void authority_batch_add(struct authority_batch *batch, const struct credentials *credentials);
void authority_batch_close(struct authority_batch *batch);

bool authority_batch_has(const struct authority_batch *batch, struct span name);

/* Returns the first name with this key, or an empty span. It is borrowed until the next add. Keys
 * are compared as in issued.h. */
struct span authority_batch_find_key(const struct authority_batch *batch,
                                     const uint8_t key[KEY_SIZE]);

/* Saves `issued`, durably writes each NAME.cred, writes or removes its public copy, and prints its
 * path. Returns false after reporting an error on stderr. */
bool authority_batch_write(const struct authority_batch *batch, struct authority *authority);

#endif
