/* segment.h - one file of the log.
 *
 * A row is (index, kind, record); the record is stored as it came. A segment has one writer until
 * it is sealed; after that it never changes. How the files follow each other is in journal.h. */
#ifndef STORAGE_LOG_SEGMENT_H
#define STORAGE_LOG_SEGMENT_H

#include "common/bytes.h"
#include "protocol/log/entry.h"
#include "storage/file/store.h"

/* The same for all members of a cluster. Some tests are built with smaller values. */
#ifndef SEGMENT_ENTRIES
#define SEGMENT_ENTRIES 131072
#endif
#ifndef SEGMENT_MIB
#define SEGMENT_MIB 64
#endif

enum {
    SEGMENT_ENTRIES_MAX = SEGMENT_ENTRIES,
    SEGMENT_BYTES_MAX = SEGMENT_MIB << 20, /* the record that reaches this size is the last one */
    SEGMENT_PAGE_SIZE = 4 << 10,
    SEGMENT_LARGE_PAGE_SIZE = 16 << 10,
    SEGMENT_NAME_MAX = 64,
    SEGMENT_BATCH = 8,
    SEGMENT_CONFIGS_MAX = 2, /* the newest configuration, and the one before if that is truncated */
};

struct segment {
    struct store store;
    sqlite3_stmt *append, *append_batch, *read, *truncate, *bounds, *count, *configs;
    uint32_t number;      /* from the file name; increases along the log */
    bool has_ended;       /* by segment_ends_after; only in the writer */
    uint64_t first, last; /* log indexes in it; 0 while it is empty */
    uint64_t bytes;       /* of its records; only in the writer */
};

/* The entry before the first one of a file, stored in the file itself because the files before it
 * may be deleted. All zero before entry 1. */
struct segment_base {
    uint64_t index, term;
    uint8_t hash[HASH_SIZE];
    struct bytes configs; /* the newest configuration entries up to `index`, newest first */
};

void segment_base_close(struct segment_base *base);

/* Opens the only writing connection (S1); creates the file if it does not exist.
 * ERR_CORRUPT: the indexes of its rows have a gap.  Others: store_open. */
MUST_USE enum err segment_open(struct segment *segment, const char *path);

/* The same for a new file, which gets the page size that suits the records in the writer
 * `previous`. Earlier releases can read a file with large pages, but cannot write to it. */
MUST_USE enum err segment_open_after(struct segment *segment, const char *path,
                                     const struct segment *previous);

/* Opens a reader beside the writer. `first` and `last` are those of this moment; see
 * segment_refresh. */
MUST_USE enum err segment_open_reader(struct segment *segment, const char *path);

/* Opens a reader of a sealed file. */
MUST_USE enum err segment_open_sealed(struct segment *segment, const char *path);
void segment_close(struct segment *segment);

/* Closes a segment that was allocated by bytes_zeroed, and frees it. NULL is allowed. */
void segment_free(struct segment *segment);

/* Reads `first` and `last` again. */
MUST_USE enum err segment_refresh(struct segment *segment);

/* Appends the records from..to to `out`, as many as the file has and as fit into `bytes_max`, but
 * at least one. *last: the index of the last one. The checksum and the index of each record are
 * checked (S6).
 * ERR_NOT_FOUND: `from` is not in this file.
 * ERR_CORRUPT: a record is damaged; those before it are in `out`. */
MUST_USE enum err segment_read(struct segment *segment, uint64_t from, uint64_t to,
                               size_t bytes_max, struct bytes *out, uint64_t *last);

/* Appends the newest bootstrap and configuration entries up to index `below`, newest first, at most
 * `max`. *count: how many. */
MUST_USE enum err segment_configs(struct segment *segment, uint64_t below, uint32_t max,
                                  struct bytes *out, uint32_t *count);
/* Inserts the newest of them in front of `configs`, which has those of older segments. */
MUST_USE enum err segment_prepend_configs(struct segment *segment, struct bytes *configs);

/* Appends a checked record, inside a transaction of segment->store.
 * ERR_GAP: it does not follow the last one.  ERR_NOSPACE, ERR_IO: roll back. */
MUST_USE enum err segment_append(struct segment *segment, struct span record);

/* The same for SEGMENT_BATCH records in one statement, which is faster. */
MUST_USE enum err segment_append_batch(struct segment *segment,
                                       const struct span records[SEGMENT_BATCH]);

/* Writes the base, inside the transaction that writes the first record. */
MUST_USE enum err segment_write_base(struct segment *segment, const struct segment_base *base);

/* Gives the base. ERR_NOT_FOUND: the file has none.  ERR_CORRUPT. */
MUST_USE enum err segment_read_base(struct segment *segment, struct segment_base *base);

/* Gives the base for the next file: the last record of this one, and the newest configurations up
 * to there. ERR_NOT_FOUND: this file is empty.  ERR_CORRUPT. */
MUST_USE enum err segment_next_base(struct segment *segment, struct segment_base *base);

/* Removes `from` and all later records, inside a transaction. */
MUST_USE enum err segment_truncate(struct segment *segment, uint64_t from);

/* Reads `first`, `last` and `bytes` again after a rollback. */
MUST_USE enum err segment_reload(struct segment *segment);

/* True if the next record belongs into a new file. This depends on the log alone, so that the files
 * of all members end at the same entries. */
bool segment_is_full(const struct segment *segment);
/* The same after so many more rows and bytes. */
bool segment_is_full_with(const struct segment *segment, uint32_t rows, size_t bytes);

/* An erasure is the last entry of its segment, so that whole files can be deleted. */
static inline bool segment_ends_after(struct span record)
{
    return entry_kind_of(record) == ENTRY_ERASE;
}

/* Seals the file: it leaves WAL mode, is synced and closed. ERR_BUSY: a reader is open. The segment
 * stays open then, but only for another segment_seal or for segment_close. */
MUST_USE enum err segment_seal(struct segment *segment);

/* File names are a number and a random suffix, so that none is ever used twice. */
void segment_name(uint32_t number, uint64_t suffix, char name[SEGMENT_NAME_MAX]);
/* False: it is not the name of a segment file. */
bool segment_name_parse(const char *name, uint32_t *number, uint64_t *suffix);

/* Deletes the file with its -wal, -shm, -journal and .index. The caller syncs the directory. */
MUST_USE enum err segment_remove(const char *path);

#endif
