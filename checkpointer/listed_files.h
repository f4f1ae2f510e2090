/* listed_files.h - compares the store with what the cluster lists: removes files that nobody needs
 * any more, and repairs those that consumers could not load. */
#ifndef CHECKPOINTER_LISTED_FILES_H
#define CHECKPOINTER_LISTED_FILES_H

#include "checkpointer/checkpointer_context.h"

/* Removes the files that have not been listed for takeover_s. `now` is log time. ERR_IO,
 * ERR_NOSPACE: `work` refuses. */
MUST_USE enum err listed_files_clean(struct checkpointer_context *context,
                                     const struct ca_checkpoints *listed, uint64_t now);

/* Reads the listed files that this program has made, and after a restore all those in its store,
 * because it may have deleted them. One that is missing or damaged is sent again from `work`, or
 * taken off the list. False: some could not be reached, or repaired. */
bool listed_files_verify(struct checkpointer_context *context, const struct ca_checkpoints *listed,
                         bool was_restored, uint64_t pause_ms);

#endif
