/* authority_batch.h - holds the credentials files that one command has signed until they are
 * written to disk. */
#ifndef AUTHORITY_AUTHORITY_BATCH_H
#define AUTHORITY_AUTHORITY_BATCH_H

#include "authority/authority_folder.h"

/* A zeroed struct is an empty batch. authority_batch_write prints a warning for each counter that
 * is not zero. */
struct authority_batch {
    struct string_table names, keys;
    struct bytes files; /* array of struct batch_file, indexed like `names` */
    /* Maps each public key in `keys` to the index in `names` of the first name that uses it. */
    struct bytes holders;
    /* The number of new files that lack the secret key because the previous credentials file of the
     * same name is no longer in the directory. */
    size_t moved_count;
    /* The number of files that have no secret key and whose certificate expires earlier than the
     * certificate it replaces. */
    size_t shortened_count;
    /* The number of files that have no secret key and that trust an additional authority or cluster
     * key. */
    size_t widened_count;
    /* The number of files that have no secret key and that stop trusting an authority or cluster
     * key. */
    size_t narrowed_count;
};

/* Adds a copy of the credentials to the batch, replacing any with the same name. */
void authority_batch_add(struct authority_batch *batch, const struct credentials *credentials);
void authority_batch_close(struct authority_batch *batch);

bool authority_batch_has(const struct authority_batch *batch, struct span name);

/* Returns the first name in the batch that has this public key, or an empty span. The result is
 * valid until the next authority_batch_add. Only the first 16 bytes of the keys are compared (see
 * issued.h). */
struct span authority_batch_find_key(const struct authority_batch *batch,
                                     const uint8_t key[KEY_SIZE]);

/* Saves the authority's list of issued certificates. Then, for each name, durably writes NAME.cred,
 * writes or removes the copy public/NAME.cred, and prints the path of NAME.cred. Returns false
 * after reporting an error on stderr. */
bool authority_batch_write(const struct authority_batch *batch, struct authority *authority);

#endif
