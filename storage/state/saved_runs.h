/* saved_runs.h - keeps a backup in state.db of each .index file's runs, which map log entries to
 * change ids.
 *
 * The runs say which log entries took effect, and with which ids. They are the only part of an
 * index that cannot be rebuilt from the segment once the stored outcomes of its entries have
 * expired. The SQL table `saved_runs` has one row for each segment. Applying entries does not read
 * this table, and earlier releases ignore it. */
#ifndef STORAGE_STATE_SAVED_RUNS_H
#define STORAGE_STATE_SAVED_RUNS_H

#include "storage/file/store.h"
#include "storage/index/segment_index.h"

/* Stores the runs of the segment with the log entries first..last, and removes the rows before log
 * index `oldest`, in a transaction of its own. Returns the errors of store.h. */
MUST_USE enum err saved_runs_write(struct store *store, uint64_t first, uint64_t last,
                                   const struct segment_index *index, uint64_t oldest);

/* Reads the saved runs of the segment that contains log index `index`. Sets *last to the segment's
 * last log index. Unless `runs` is NULL, appends each run to it as a struct segment_index_run.
 * Returns ERR_NOT_FOUND if the row is missing or corrupt, or ERR_IO. */
MUST_USE enum err saved_runs_read(struct store *store, uint64_t index, uint64_t *last,
                                  struct bytes *runs);

#endif
