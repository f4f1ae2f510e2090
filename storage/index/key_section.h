/* key_section.h - the keys in an .index file: writing them, and finding a key or a prefix.
 *
 * The table `keys` has one record for each change that has a key. A change is identified by its
 * offset, which is its id minus the segment's first id. The records are sorted by key and offset,
 * and stored in numbered blocks that each fit on a page. A record has four fields: the length of
 * the prefix that its key shares with the previous key in the block (2 bytes), the length of the
 * rest of the key (2 bytes), the rest of the key, and the offset (4 bytes). The table `key_summary`
 * has the number of blocks and a Bloom filter.
 *
 * These two tables form the key section, which is optional. Earlier versions ignore it and write
 * files without it; maintenance/key_reindex.h adds it to such files. */
#ifndef STORAGE_INDEX_KEY_SECTION_H
#define STORAGE_INDEX_KEY_SECTION_H

#include "protocol/log/change.h"
#include "storage/file/store.h"
#include "storage/index/query_timer.h"
#include "storage/index/segment_keys.h"

/* The part of the key section that is kept in memory. */
struct key_summary {
    bool exists;
    bool is_corrupt; /* if set, `exists` is false and the section is rebuilt from the segment */
    uint64_t block_count;
    /* A Bloom filter of the keys, and of their first few prefixes that end with a slash. */
    struct bytes bloom;
};

void key_summary_close(struct key_summary *summary);

/* Returns ERR_CORRUPT or ERR_IO. A missing or corrupt section is not an error. */
MUST_USE enum err key_summary_read(struct store *store, struct key_summary *summary);

/* Returns false if no key of the segment can match. */
bool key_summary_may_match(const struct key_summary *summary, struct key_filter filter);

/* Creates and fills the tables, inside a transaction. Returns ERR_IO or ERR_NOSPACE. */
MUST_USE enum err key_section_write(struct store *store, const struct segment_keys *keys,
                                    struct key_summary *summary);

/* ---- reading; the errors are ERR_CORRUPT and ERR_IO ------------------------------------------ */

enum { KEY_SECTION_PROBES = 256 };

/* The beginning of the first key of a block. */
struct key_probe {
    uint8_t size; /* 0 if the block has not been read yet */
    uint8_t bytes[31];
};

/* A reader of one file's key section. To initialize the struct, zero it and set the first three
 * fields. */
struct key_section {
    struct store *store; /* borrowed; NULL if the file has no key section */
    uint64_t block_count, change_count;
    sqlite3_stmt *read;
    /* Caches the blocks' first keys for the first steps of the binary search. */
    struct key_probe probes[KEY_SECTION_PROBES];
};

void key_section_close(struct key_section *section);

/* A position among the records. To initialize a cursor, zero it and set `section`. */
struct key_cursor {
    struct key_section *section;
    struct span key; /* the key of the current record; empty at the end */
    uint32_t offset;
    uint64_t block;
    struct bytes content; /* the content of the current block */
    size_t next;          /* the offset of the next record in `content` */
    uint8_t key_bytes[CHANGE_KEY_MAX];
};

void key_cursor_close(struct key_cursor *cursor);

/* Goes to the first record whose key is not below `key`. */
MUST_USE enum err key_cursor_seek(struct key_cursor *cursor, struct span key);
MUST_USE enum err key_cursor_next(struct key_cursor *cursor);

/* Appends the offsets of the changes whose key matches the filter, as uint32_t, ordered by key.
 * Returns ERR_TIMEOUT if the timer stops the search. */
MUST_USE enum err key_section_find(struct key_section *section, struct key_filter filter,
                                   const struct query_timer *timer, struct bytes *offsets);

/* Reads all records into `keys`, which also verifies them. */
MUST_USE enum err key_section_load(struct key_section *section, struct segment_keys *keys);

#endif
