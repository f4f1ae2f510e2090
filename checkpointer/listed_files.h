/* listed_files.h - compares the store with the cluster's list of checkpoints: deletes files that
 * are no longer in the list, and repairs listed files that are missing or corrupt. */
#ifndef CHECKPOINTER_LISTED_FILES_H
#define CHECKPOINTER_LISTED_FILES_H

#include "checkpointer/checkpointer_context.h"

/* Removes the files that have been absent from the list for `takeover_s` seconds. `now` is the
 * cluster's time, from ca_log_time. Returns ERR_IO or ERR_NOSPACE if the directory `work` cannot be
 * written. */
MUST_USE enum err listed_files_clean(struct checkpointer_context *context,
                                     const struct ca_checkpoints *listed, uint64_t now);

/* Verifies the listed files that this checkpointer created. If the cluster was restored from a
 * backup (`was_restored`), also verifies all other listed files in this checkpointer's store,
 * because the restored list may name files that this checkpointer has since deleted. A missing or
 * corrupt file is uploaded again from the directory `work`. If that fails, its checkpoint is
 * removed from the list. Returns false if any file could not be reached or repaired. */
bool listed_files_verify(struct checkpointer_context *context, const struct ca_checkpoints *listed,
                         bool was_restored, uint64_t pause_ms);

#endif
