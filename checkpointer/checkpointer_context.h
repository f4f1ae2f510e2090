/* checkpointer_context.h - what all parts of the checkpointer use: the cluster, the store, and the
 * directory `work`.
 *
 * `work` contains: lock; draft.sqlite and packed.sqlite, unfinished; sent, the table of
 * sent_files.h; verified, from the last check of the listed files; and below the id of the cluster
 * the newest file of each scope, under the same path as in the store. */
#ifndef CHECKPOINTER_CHECKPOINTER_CONTEXT_H
#define CHECKPOINTER_CHECKPOINTER_CONTEXT_H

#include "checkpointer/checkpointer_options.h"
#include "checkpointer/file_store.h"
#include "checkpointer/local_file.h"
#include "checkpointer/sent_files.h"
#include "client/operate.h"

struct checkpointer_context {
    const struct checkpointer_options *options;
    struct ca *ca;
    struct file_store store;
    struct sent_files sent;
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history;
    char prefix[2 * CLUSTER_ID_SIZE + 2]; /* of all paths of this cluster */
    bool is_new; /* `work` had no table of sent files, and no list was seen yet */
    int lock;    /* descriptor; -1: `work` is not ours */
};

/* Takes the directory `work`, which it creates if it does not exist, and reads what it contains.
 * ERR_LOCKED: another process uses it.  ERR_IO, ERR_NOSPACE. */
MUST_USE enum err checkpointer_context_open(struct checkpointer_context *context,
                                            const struct checkpointer_options *options);
void checkpointer_context_close(struct checkpointer_context *context);

/* The cluster that the handle is connected to. ERR_BAD_REQUEST: this is not its cursor. */
MUST_USE enum err checkpointer_context_set_cluster(struct checkpointer_context *context,
                                                   const char *cursor);

/* Writes the path of something in `work`. */
void checkpointer_context_path(const struct checkpointer_context *context, const char *name,
                               char full[LOCAL_PATH_MAX]);

/* Makes the table of sent files durable, if it has changed. ERR_IO, ERR_NOSPACE. */
MUST_USE enum err checkpointer_context_save(struct checkpointer_context *context);

/* Copies the path of a listed file below its store. False: it is in another store. */
bool checkpointer_context_path_of(const struct checkpointer_context *context,
                                  const struct ca_checkpoint *listed,
                                  char path[CHECKPOINT_PATH_MAX]);

/* The error of the last call of the client library. */
enum err checkpointer_context_error(const struct checkpointer_context *context);

#endif
