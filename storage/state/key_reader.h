/* key_reader.h - reads and verifies the rows of one table of keys: `keys` or `tombstones`.
 *
 * state_keys.h combines both tables. All functions can return ERR_CORRUPT or ERR_IO. */
#ifndef STORAGE_STATE_KEY_READER_H
#define STORAGE_STATE_KEY_READER_H

#include "storage/file/store.h"

struct state_key {
    uint64_t id;
    bool removed;
    struct span row; /* borrowed until the reader is used again */
};

enum key_table { KEY_TABLE_KEYS, KEY_TABLE_TOMBSTONES };

struct key_reader {
    struct store *store; /* borrowed; NULL while the reader is closed */
    enum key_table table;
    sqlite3_stmt *read, *neighbours, *last, *scan_rows, *scan_versions, *scan_stored;
    struct bytes found;

    sqlite3_stmt *scan; /* the scan that is running, or NULL */
    struct span key;    /* the current key of the scan; empty at the end */
    struct state_key row;
};

/* Returns the checksum that a row is stored with. */
uint32_t key_reader_crc(struct span key, const struct state_key *row);

MUST_USE enum err key_reader_open(struct key_reader *reader, struct store *store,
                                  enum key_table table);
void key_reader_close(struct key_reader *reader);

/* Reads the row of a key. row->id is 0 if the table does not contain the key. */
MUST_USE enum err key_reader_find(struct key_reader *reader, struct span key,
                                  struct state_key *row);

/* Sets *id to the change id of the row with the highest rowid, or to 0 if the table is empty. */
MUST_USE enum err key_reader_last_id(struct key_reader *reader, uint64_t *id);

/* Begins a scan at the first key that is not below `from`. The reader borrows `from` until the scan
 * ends. If `skips_values` is set, only `id` and `removed` are read from large rows. The caller must
 * call key_reader_end(), even after an error. */
MUST_USE enum err key_reader_begin(struct key_reader *reader, struct span from, bool skips_values);

/* Begins a scan that skips large values and follows the table backwards, so that it reads each page
 * once. It begins at the row of the key `from`, or at the last row if the table lacks that key. It
 * misses only rows that are added later. The rules of key_reader_begin() apply. */
MUST_USE enum err key_reader_begin_stored(struct key_reader *reader, struct span from);

MUST_USE enum err key_reader_next(struct key_reader *reader);
void key_reader_end(struct key_reader *reader);

/* The position of a walk through the table `keys`. Zeroed, it is the beginning. */
struct stored_walk {
    uint64_t rowid, schema_version;
};

typedef enum err stored_visitor(void *owner, struct span key, const struct state_key *row);

/* Visits the rows of `keys` in the order in which they are stored, until `visit` returns an error.
 * After ERR_BUSY, the next call continues. The walk may repeat rows, and misses only those that are
 * added after its first call: an update keeps the rowid. */
MUST_USE enum err key_reader_walk(struct key_reader *reader, struct stored_walk *walk,
                                  stored_visitor *visit, void *owner);

#endif
