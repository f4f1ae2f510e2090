/* index_remains.h - what a corrupt .index file still says about which log entries took effect.
 *
 * The file says it twice, in its runs and in its change hashes. The pages are read without SQLite,
 * so a corrupt header, schema or inner page hides nothing. */
#ifndef STORAGE_INDEX_INDEX_REMAINS_H
#define STORAGE_INDEX_INDEX_REMAINS_H

#include "storage/index/segment_index.h"

struct index_remains {
    struct bytes runs;   /* struct segment_index_run, sorted; some can be missing or repeated */
    struct bytes hashes; /* the first 8 bytes of everything that may be a change hash, sorted */
};

void index_remains_close(struct index_remains *remains);

/* Adds what SEGMENT_PATH.index contains, if it exists, and sorts both lists. Returns ERR_IO or
 * ERR_NOMEM. */
MUST_USE enum err index_remains_read(struct index_remains *remains, const char *segment_path);

/* Returns the first run at or after a log index, or zeros if there is none. */
struct segment_index_run index_remains_next_run(const struct index_remains *remains,
                                                uint64_t index);

bool index_remains_has_hash(const struct index_remains *remains, const uint8_t hash[HASH_SIZE]);

#endif
