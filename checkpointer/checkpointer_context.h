/* checkpointer_context.h - the state that all parts of the checkpointer share: the connection to
 * the cluster, the store for checkpoint files, and the local working directory `work`.
 *
 * `work` contains the file `lock`, the unfinished files `draft.sqlite` and `packed.sqlite`, the
 * table `sent` (sent_files.h), and the file `verified`, which records when the cluster's checkpoint
 * files were last checked. A subdirectory named after the cluster id holds the newest file of each
 * scope, under the same path as in the store. */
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
    /* Prefix of the paths of this cluster's files: the cluster id in hex, and a slash. */
    char prefix[2 * CLUSTER_ID_SIZE + 2];
    /* Set at startup if the file `sent` does not exist in `work`. Cleared once the cluster's list
     * of checkpoints has been read. */
    bool is_new;
    int lock; /* descriptor of the lock file, or -1 if it is not open */
};

/* Creates the directory `work` if necessary, locks it, and loads its state. Returns ERR_LOCKED if
 * another process is using the directory, or ERR_IO or ERR_NOSPACE on a disk error. */
MUST_USE enum err checkpointer_context_open(struct checkpointer_context *context,
                                            const struct checkpointer_options *options);
void checkpointer_context_close(struct checkpointer_context *context);

/* Sets the cluster id and the log's history id from a cursor of the connected cluster. Returns
 * ERR_BAD_REQUEST if the cursor is malformed. */
MUST_USE enum err checkpointer_context_set_cluster(struct checkpointer_context *context,
                                                   const char *cursor);

/* Writes the absolute path WORK/NAME to `full`, where WORK is the directory `work`. */
void checkpointer_context_path(const struct checkpointer_context *context, const char *name,
                               char full[LOCAL_PATH_MAX]);

/* Makes the table of sent files durable, if it has changed. Can fail with ERR_IO or ERR_NOSPACE. */
MUST_USE enum err checkpointer_context_save(struct checkpointer_context *context);

/* Sets `path` to the store-relative path of the file of `listed`, an entry in the cluster's list of
 * checkpoints. Returns false if the file is not in this checkpointer's store. */
bool checkpointer_context_path_of(const struct checkpointer_context *context,
                                  const struct ca_checkpoint *listed,
                                  char path[CHECKPOINT_PATH_MAX]);

/* Returns the error of the last call to the client library. */
enum err checkpointer_context_error(const struct checkpointer_context *context);

#endif
