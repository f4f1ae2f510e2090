/* state_keys.h - the table of state.db that has the newest change of each key.
 *
 * The row is kept as clients get it (change.h), because the log may be cut below it; only a large
 * value stays in the log until then (value_ref.h). A deleted key keeps its row, marked as removed,
 * until the deletion is forgotten (deleted_keys.h): otherwise an older change of the key would look
 * like the newest one. That row can be in a second table (tombstones.h), which reads include. Every
 * row has a checksum (S6). Changes that are not written yet are in collection.h. */
#ifndef STORAGE_STATE_STATE_KEYS_H
#define STORAGE_STATE_STATE_KEYS_H

#include "storage/state/key_reader.h"

/* Learns of each row that a put replaces, before it does. `old->row` is empty unless its id is
 * below `rows_below` and it is intact. The function may write to other tables. */
struct state_keys_observer {
    enum err (*on_replaced)(void *owner, struct span key, const struct state_key *old);
    void *owner;
    uint64_t rows_below;
};

struct state_keys {
    struct store *store; /* lent */
    sqlite3_stmt *put, *put_batch, *has_tombstones;
    struct key_reader rows, tombstones;      /* the second is closed until its table exists */
    bool has_taken_row, has_taken_tombstone; /* the scan has returned the key of that reader */
    struct state_keys_observer observer;     /* may be zeroed */
    enum err observer_err;
};

MUST_USE enum err state_keys_open(struct state_keys *keys, struct store *store, bool writes);
void state_keys_close(struct state_keys *keys);

/* True if the row has this checksum. */
bool state_keys_is_intact(struct span key, const struct state_key *row, uint32_t crc);

/* Writes a row, inside a transaction. */
MUST_USE enum err state_keys_put(struct state_keys *keys, struct span key,
                                 const struct state_key *row);

/* The same for STATE_KEYS_BATCH rows in one statement, which takes half the time. */
enum { STATE_KEYS_BATCH = 32 };
MUST_USE enum err state_keys_put_batch(struct state_keys *keys, const struct span *names,
                                       const struct state_key *rows);

/* Reads a row; its id is 0 if the key was never used. ERR_CORRUPT: the row is damaged, or a damaged
 * key beside it may hide it. */
MUST_USE enum err state_keys_read(struct state_keys *keys, struct span key, struct state_key *row);

/* Sets *id to that of the newest row in the table of tombstones, or to 0. ERR_CORRUPT. */
MUST_USE enum err state_keys_newest_tombstone(struct state_keys *keys, uint64_t *id);

/* What a scan does not need. Zeroed, it returns everything. */
struct state_keys_skip {
    uint64_t deletions_to; /* deletions up to this id may be left out */
    bool values;           /* `row` may be empty */
};

/* Walks keys in the order of their bytes: begin at `from` or the key after it, next until *key is
 * empty, and end in any case. Key and row are lent until the next call. ERR_CORRUPT. */
MUST_USE enum err state_keys_scan_begin(struct state_keys *keys, struct span from,
                                        struct state_keys_skip skip);
MUST_USE enum err state_keys_scan_next(struct state_keys *keys, struct span *key,
                                       struct state_key *row);
void state_keys_scan_end(struct state_keys *keys);

#endif
