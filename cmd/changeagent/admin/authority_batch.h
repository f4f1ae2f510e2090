/* authority_batch.h - holds the credentials files that one command has signed until they are
 * written to disk. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_BATCH_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_BATCH_H

#include "cmd/changeagent/admin/authority_folder.h"

/* A zeroed struct is an empty batch. authority_batch_write prints a warning for each counter that
 * is not zero. */
struct authority_batch {
    struct string_table names, keys;
    struct bytes files; /* array of struct batch_file, indexed like `names` */
    /* For each key, the index in `names` of the first name that has the key. */
    struct bytes holders;
    /* Names whose previous file, with the secret key, is no longer in the directory. */
    size_t moved_count;
    /* Files without a secret key that expire before the previous certificate. */
    size_t shortened_count;
    /* Files without a secret key that add a trusted authority or cluster key. */
    size_t widened_count;
    size_t narrowed_count; /* files that drop a trusted authority or cluster key */
};

/* Adds a copy of the credentials to the batch, replacing any with the same name. */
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
