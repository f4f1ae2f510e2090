/* checkpoint_tables.h - the SQLite tables of a checkpoint, and how a change becomes a row.
 *
 * The checkpointer and `changeagent sync` write these tables; see docs/checkpoints.md. This file is
 * not part of the client library, because the library is not linked with SQLite. */
#ifndef CLIENT_SQLITE_CHECKPOINT_TABLES_H
#define CLIENT_SQLITE_CHECKPOINT_TABLES_H

#include "client/changeagent.h"
#include "common/bytes.h"

#include <sqlite3.h>

#define CHECKPOINT_COLUMNS "id, key, ts, type, tags, headers, ctype, writer, data"

/* Creates the tables `about` and `changes` in an empty database. */
extern const char checkpoint_tables_sql[];

/* Binds borrowed text, which may be empty or contain a NUL. Returns the result code of SQLite. */
int checkpoint_tables_bind_text(sqlite3_stmt *statement, int at, struct span text);

/* Binds parameters 1 to 9 in the order of CHECKPOINT_COLUMNS. `tags` and `headers` are scratch
 * buffers that this call overwrites. The statement borrows both buffers and the row's data. Returns
 * SQLITE_OK on success. */
int checkpoint_tables_bind_row(sqlite3_stmt *put, const struct ca_row *row, struct bytes *tags,
                               struct bytes *headers);

#endif
