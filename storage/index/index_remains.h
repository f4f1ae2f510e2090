/* index_remains.h - reads what is left of a corrupt .index file, to find out which log entries
 * produced changes.
 *
 * The file has this information twice: in its runs, which map log indexes to change ids, and in the
 * hashes of the changes. The pages are read without SQLite, so rows are found even if the header,
 * the schema or an interior page is corrupt. */
#ifndef STORAGE_INDEX_INDEX_REMAINS_H
#define STORAGE_INDEX_INDEX_REMAINS_H

#include "storage/index/segment_index.h"

struct index_remains {
    struct bytes runs;   /* struct segment_index_run, sorted; some can be missing or repeated */
    struct bytes hashes; /* the first 8 bytes of everything that may be a change hash, sorted */
};

void index_remains_close(struct index_remains *remains);

/* Adds the runs and hashes found in SEGMENT_PATH.index, if that file exists, and sorts both lists.
 * Returns ERR_IO or ERR_NOMEM. */
MUST_USE enum err index_remains_read(struct index_remains *remains, const char *segment_path);

/* Returns the first run that starts at or after log index `index`, or a zeroed run if there is
 * none. */
struct segment_index_run index_remains_next_run(const struct index_remains *remains,
                                                uint64_t index);

bool index_remains_has_hash(const struct index_remains *remains, const uint8_t hash[HASH_SIZE]);

#endif
