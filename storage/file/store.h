/* store.h - one connection to an SQLite file, by the rules S1 to S5: one writer, any number of
 * readers, constant SQL, transactions that are never retried.
 *
 * The tables are described in schema.h. A store belongs to one thread at a time; another thread may
 * take it over. */
#ifndef STORAGE_FILE_STORE_H
#define STORAGE_FILE_STORE_H

#include "common/bytes.h"
#include "common/err.h"
#include "storage/file/schema.h"

#include <sqlite3.h>

struct store {
    sqlite3 *db;
    const struct schema *schema;
    char *path;
    sqlite3_stmt *begin, *commit;
    uint32_t page_size;     /* of the file; only in the writer */
    uint64_t wal_bytes;     /* after the last commit; 0 after store_checkpoint_early */
    bool writes;            /* false: a reader */
    bool outcome_unknown;   /* a COMMIT failed (S5) */
    bool checkpoint_failed; /* every later transaction and checkpoint fails with ERR_IO */
    bool has_torn_wal;      /* frames of a COMMIT that found no room are to be removed */
};

/* Opens the one connection that writes and checkpoints. Creates the file if it does not exist, and
 * syncs its directory. Sets the pragmas of S2 and reads each back.
 * ERR_VERSION, ERR_CORRUPT: see schema.h.  ERR_LOCKED: there is another writer.
 * ERR_IO: the disk refused, or a pragma has no effect. */
MUST_USE enum err store_open(struct store *store, const char *path, const struct schema *schema);

/* Opens a reader of a file whose writer is open in this process, or of one at rest, which may be on
 * a read-only disk. */
MUST_USE enum err store_open_reader(struct store *store, const char *path,
                                    const struct schema *schema);

/* Opens a reader of a sealed file: it has left WAL mode and never changes again (immutable=1). */
MUST_USE enum err store_open_sealed(struct store *store, const char *path,
                                    const struct schema *schema);

/* Creates an empty file as the target of a copy (store_copy.h), which also syncs it. */
MUST_USE enum err store_open_blank(struct store *store, const char *path);

/* Creates a temporary database (scratch_io.h), and begins its only transaction. */
MUST_USE enum err store_open_scratch(struct store *store, const char *path);

/* Rolls back an open transaction. The -wal of a writer stays beside the file. */
void store_close(struct store *store);

/* Gives a statement for repeated use; finalize it before store_close. */
MUST_USE enum err store_prepare(struct store *store, const char *sql, sqlite3_stmt **statement);

/* `SCOPED_STATEMENT *statement = NULL;` declares one that is finalized at the end of the block. */
#define SCOPED_STATEMENT __attribute__((cleanup(store_finalize))) sqlite3_stmt
static inline void store_finalize(sqlite3_stmt **statement)
{
    sqlite3_finalize(*statement);
}

/* BEGIN IMMEDIATE, COMMIT, ROLLBACK; never nested.
 * store_commit: ERR_NOSPACE: nothing is committed, and the transaction is rolled back; try again
 * when there is room.  ERR_IO: the outcome is unknown; the process ends with EXIT_STORAGE (S5).
 * store_commit_draft: for a file that is not in use yet. After an error the caller deletes it:
 * ERR_NOSPACE, ERR_IO. */
MUST_USE enum err store_begin(struct store *store);
MUST_USE enum err store_commit(struct store *store);
MUST_USE enum err store_commit_draft(struct store *store);
void store_rollback(struct store *store);

/* Runs a statement up to its next row. *row: there is one. Otherwise, and on an error, the
 * statement is reset. `row` may be NULL for a statement that returns no rows.
 * ERR_NOSPACE: the disk is full and nothing is committed; roll back.
 * ERR_TIMEOUT: a reader exceeded its deadline.  ERR_IO, ERR_CORRUPT, ERR_LOCKED. */
MUST_USE enum err store_step(struct store *store, sqlite3_stmt *statement, bool *row);

/* Runs constant SQL that returns no rows. */
MUST_USE enum err store_run(struct store *store, const char *sql);

/* Runs constant SQL that returns one number; *number is 0 if there is no row. */
MUST_USE enum err store_read_number(struct store *store, const char *sql, uint64_t *number);

/* Finds out whether the file has a table with this name. Errors: store_step. */
MUST_USE enum err store_has_table(struct store *store, const char *name, bool *found);

/* Sets the size of the writer's cache, and lets a transaction write modified pages to the disk when
 * that cache is full. Any statement can then fail with ERR_NOSPACE. With 0, the cache has its usual
 * size again, and all modified pages stay in memory until the commit. Call it between transactions.
 * It is not for a WAL with SCHEMA_FULL, because wal_scan.h relies on the order of its frames. */
MUST_USE enum err store_set_spill(struct store *store, int64_t cache_kib);

/* Copies as much of the WAL as the readers allow, if it has reached `bytes`. A commit does this
 * too, at the size in the schema, but then its caller has to wait. Returns ERR_IO if the disk
 * failed, which the caller must treat like a failed commit. A full disk is not an error. */
MUST_USE enum err store_checkpoint_early(struct store *store, uint64_t bytes);

/* Copies the whole WAL into the database file and syncs it, which makes all commits durable. For
 * the writer only. ERR_BUSY: a reader still needs the WAL; try again later. */
MUST_USE enum err store_checkpoint(struct store *store);

/* The same, and then truncates the WAL to nothing. */
MUST_USE enum err store_empty_wal(struct store *store);

/* The same, but one frame remains. Unlike emptying the WAL, this can free it in steps. */
enum err store_shorten_wal(struct store *store);

/* Keeps store_close from copying the WAL into the database file. */
void store_keep_wal(struct store *store);

/* Ends writing for ever: checkpoints, leaves WAL mode, deletes the -wal, syncs and closes. The
 * statements are finalized before. ERR_BUSY: a reader is open, and the store stays open. */
MUST_USE enum err store_seal(struct store *store);

/* Converts a result of SQLite and logs its text. */
MUST_USE enum err store_check(struct store *store, int result);

/* Makes created, renamed and removed names in a directory durable (S9). */
MUST_USE enum err store_sync_directory(const char *directory);
/* The same for the directory that contains `path`. */
MUST_USE enum err store_sync_parent(const char *path);

#endif
