/* index_file.h - the .index file beside a sealed segment: writes it, and reads its summary.
 *
 * The file holds the segment_index of the segment, a Bloom filter of its tags, the log time of some
 * changes and a digest of the segment file. It is written once, under a temporary name, synced and
 * renamed, and never changed afterwards. Every row has a checksum (S6). Single changes and tags are
 * found by index_reader.h. */
#ifndef STORAGE_INDEX_INDEX_FILE_H
#define STORAGE_INDEX_INDEX_FILE_H

#include "common/digest.h"
#include "common/hash.h"
#include "storage/file/store.h"
#include "storage/index/key_section.h"
#include "storage/index/segment_index.h"

/* What stays in memory of each sealed segment. */
struct index_summary {
    uint64_t first_index, last_index; /* of the log */
    uint64_t first_id, next_id;       /* equal: the segment has no change */
    uint64_t tag_count;               /* of different tags */
    uint8_t first_hash[HASH_SIZE];    /* change hash at first_id - 1 */
    uint8_t last_hash[HASH_SIZE];     /* change hash at next_id - 1 */
    struct digest file;               /* of the sealed segment file */
    struct bytes bloom;               /* of its tags and their prefixes; see bloom.h */
    struct bytes times;               /* as in segment_index; may be empty */
    bool times_damaged;               /* the times could not be read; everything else is intact */
    struct key_summary keys;
};

void index_summary_close(struct index_summary *summary);

/* Writes the file under its temporary name. The caller sets the log indexes and the digest of the
 * summary; the rest is filled in here. ERR_IO, ERR_NOSPACE. */
MUST_USE enum err index_file_write_draft(const char *segment_path,
                                         const struct segment_index *index,
                                         struct index_summary *summary);

/* Renames that file to SEGMENT_PATH.index, and syncs the directory. ERR_IO. */
MUST_USE enum err index_file_commit_draft(const char *segment_path);

/* Bytes and runs in one row, so that it fits on a page. */
enum {
    INDEX_FILE_HASH_BLOCK = 120 * HASH_SIZE,
    INDEX_FILE_RUNS_BLOCK = INDEX_FILE_HASH_BLOCK / sizeof(struct segment_index_run),
};

/* The checksum of a row: a number and two blobs. */
static inline uint32_t index_file_crc(uint64_t number, struct span a, struct span b)
{
    uint32_t crc = hash_crc32c(0, SPAN(&number, sizeof number));
    return hash_crc32c(hash_crc32c(crc, a), b);
}

/* Opens the .index file for reading. ERR_NOT_FOUND: there is none.  ERR_VERSION, ERR_CORRUPT. */
MUST_USE enum err index_file_open(const char *segment_path, struct store *store);

/* Reads the summary. ERR_NOT_FOUND: there is no file.  ERR_CORRUPT, ERR_VERSION, ERR_IO. */
MUST_USE enum err index_summary_read(const char *segment_path, struct index_summary *summary);

/* Reads the log times of a file that has so many changes. Files of earlier versions have none.
 * Reads work without them, so damage is no error: it sets *damaged and gives no times. ERR_IO. */
MUST_USE enum err index_file_read_times(struct store *store, uint64_t changes, struct bytes *times,
                                        bool *damaged);

/* Appends the blocks that `sql` selects as key, content and crc. ERR_CORRUPT: one is corrupt. */
MUST_USE enum err index_file_read_blocks(struct store *store, const char *sql, struct bytes *whole);

/* Reads the whole file and checks each row (in index_reader.c). Errors as index_summary_read. */
MUST_USE enum err index_file_load(const char *segment_path, struct segment_index *index);

/* Returns true if the file that both were read from has a key section that is corrupt. */
static inline bool index_file_has_corrupt_keys(const struct index_summary *summary,
                                               const struct segment_index *index)
{
    return summary->keys.is_corrupt || (summary->keys.exists && index->lacks_keys);
}

/* Removes the .index file durably. ERR_IO. */
MUST_USE enum err index_file_remove(const char *segment_path);

#endif
