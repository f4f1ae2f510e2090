/* key_tables.h - the auxiliary tables that state.db has in addition to `keys`, from feature level 4
 * on.
 *
 * All of these tables have the same columns, including a checksum. Their rows may differ between
 * nodes, because applying log entries never reads them.
 *
 * table       id                      ts            content       used by
 * expiries    a change with a TTL     expiry time   the TTL       expiries.h
 * deletions   a deletion              arrival time  -             deleted_keys.h
 * replaced    the overwriting change  -             the old row   past_values.h
 * purged      the overwritten change  -             the old row   past_values.h (looked up by key)
 * notes       an enum key_note        depends on the note         past_values.h, deleted_keys.h */
#ifndef STORAGE_STATE_KEY_TABLES_H
#define STORAGE_STATE_KEY_TABLES_H

#include "storage/file/store.h"

struct key_row {
    uint64_t id; /* in a result, 0 means that no row was found */
    uint64_t ts;
    struct span key, content;
};

enum key_note { KEY_NOTE_PAST = 1, KEY_NOTE_SWEEP = 2, KEY_NOTE_LOST = 3 };

/* Each statement takes its arguments from a key_row; see the SQL in key_tables.c. */
enum key_statement {
    KEY_EXPIRY_ADD,
    KEY_EXPIRY_REMOVE,
    KEY_EXPIRY_NEXT,
    KEY_EXPIRY_BELOW,
    KEY_DELETION_ADD,
    KEY_DELETION_REMOVE,
    KEY_DELETION_NEXT,
    KEY_DELETION_UP_TO,
    KEY_TOMBSTONE_REMOVE,
    KEY_TOMBSTONE_SWEEP,
    KEY_REPLACED_ADD,
    KEY_REPLACED_FIND,
    KEY_REPLACED_REMOVE,
    KEY_REPLACED_PRUNE,
    KEY_PURGED_SET,
    KEY_PURGED_FIND,
    KEY_PURGED_AT_ROWID,
    KEY_PURGED_REMOVE,
    KEY_PURGED_CLEAR,
    KEY_NOTE_SET,
    KEY_NOTE_FIND,
    KEY_STATEMENT_COUNT,
};

enum { KEY_TABLES_COUNT = 5, KEY_TABLES_STEP_ROWS = 256 };

/* To initialize the struct, zero it and set `store`. */
struct key_tables {
    struct store *store; /* borrowed */
    bool exist;
    sqlite3_stmt *statements[KEY_STATEMENT_COUNT]; /* each is prepared on first use */
    struct bytes found;
};

void key_tables_close(struct key_tables *tables);

/* Creates the tables if they are missing, inside a transaction. */
MUST_USE enum err key_tables_create(struct key_tables *tables);

/* Commits the transaction if `err` is ERR_NONE. If `err` is an error or the commit fails, rolls the
 * transaction back and returns that error. */
MUST_USE enum err key_tables_finish(struct key_tables *tables, enum err err);

/* Clears the cached flag that says the tables exist. Must be called after a rollback that did not
 * go through key_tables_finish(), because the rollback may have undone their creation. */
void key_tables_forget(struct key_tables *tables);

/* Runs a statement that writes. The errors are those of store_step(). */
MUST_USE enum err key_tables_write(struct key_tables *tables, enum key_statement statement,
                                   const struct key_row *arguments);

/* Runs a statement that finds one row, which is borrowed until the next call. Missing tables count
 * as empty. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err key_tables_read(struct key_tables *tables, enum key_statement statement,
                                  const struct key_row *arguments, struct key_row *row);

/* Checks a batch of rows with rowids below *below, and lowers *below past them. Pass 0 to start at
 * the end of the table. Returns ERR_BUSY if there are more rows, or ERR_CORRUPT. */
MUST_USE enum err key_tables_check(struct key_tables *tables, uint32_t table, uint64_t *below);

#endif
