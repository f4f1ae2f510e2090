/* listed_files.h - compares the store with the cluster's list of checkpoints: removes files that
 * nobody needs any more, and repairs those that consumers could not load. */
#ifndef CHECKPOINTER_LISTED_FILES_H
#define CHECKPOINTER_LISTED_FILES_H

#include "checkpointer/checkpointer_context.h"

/* Removes the files that have been absent from the list for `takeover_s` seconds. `now` is log
 * time. Returns ERR_IO or ERR_NOSPACE if the directory `work` cannot be written. */
MUST_USE enum err listed_files_clean(struct checkpointer_context *context,
                                     const struct ca_checkpoints *listed, uint64_t now);

/* Verifies the listed files that this checkpointer created. After a restore, verifies all listed
 * files in its store, because the restored list may name files that this checkpointer has since
 * deleted. A missing or corrupt file is uploaded again from `work`, or removed from the list.
 * Returns false if any file could not be reached or repaired. */
bool listed_files_verify(struct checkpointer_context *context, const struct ca_checkpoints *listed,
                         bool was_restored, uint64_t pause_ms);

#endif
