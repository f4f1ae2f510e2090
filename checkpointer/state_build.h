/* state_build.h - builds the file of a checkpoint in the work directory, from the cheapest source:
 * the newest checkpoint that can be read, the whole log, or a scan of the current keys. */
#ifndef CHECKPOINTER_STATE_BUILD_H
#define CHECKPOINTER_STATE_BUILD_H

#include "checkpointer/checkpointer_context.h"

/* A finished file. */
struct made_file {
    /* These members have the same meaning as in struct ca_checkpoint_end. `id` is 0 if no file has
     * been built. */
    uint64_t id, newest, bytes, rows;
    uint8_t sha256[32], hash[HASH_SIZE];
    char history[20], by[40], url[CHECKPOINT_URL_MAX + 1];
    /* Relative path, the same in the store and in the work directory. */
    char path[CHECKPOINT_PATH_MAX];
    bool is_stored; /* the file is in the store, and consumers can read it */
};

/* Fills `made` from an entry in the cluster's list of checkpoints. The members `id`, `hash` and
 * `history`, which identify the log position, are left zeroed. */
void made_file_of(const struct checkpointer_context *context, const struct ca_checkpoint *listed,
                  struct made_file *made);

/* Builds the checkpoint file of a scope as of `head` or a slightly later change. If nothing in the
 * scope has changed since its newest checkpoint, `made` describes that checkpoint's existing file.
 * If an earlier checkpoint is needed as the base but is unreachable, the build fails if `patient`
 * is true, and skips that checkpoint otherwise. Can fail with ERR_UNREACHABLE, ERR_NOSPACE, ERR_IO
 * or a node's error; the cause is logged. */
MUST_USE enum err state_build(struct checkpointer_context *context, const char *scope,
                              const struct ca_checkpoints *listed, const struct ca_head *head,
                              bool patient, struct made_file *made);

#endif
