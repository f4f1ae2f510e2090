/* database.h - access to the outbox in PostgreSQL: finds its rows, records which rows are in
 * flight, and removes the rows that have reached the log.
 *
 * relay.h determines the outcome of a put. After ERR_CLOSED the connection is closed, and the
 * caller opens a new one. */
#ifndef OUTBOX_DATABASE_H
#define OUTBOX_DATABASE_H

#include "client/changeagent.h"
#include "common/bytes.h"
#include "common/err.h"
#include "outbox/batch.h"

#include <libpq-fe.h>

struct database {
    PGconn *connection;
    PGresult *result; /* the result of the last statement */
    PGresult *rows;   /* the rows of the put that database_next returned, for outbox_changes.h */
    /* Behind a connection pooler, each transaction may get a different session, and sessions are
     * shared with the application. Settings and locks then last for one transaction, and prepared
     * statements are not used. */
    bool is_pooled;
    /* The oid that the table changeagent.relay had when this relay began to wait for another
     * relay's advisory lock, or 0 if the relay is not waiting. */
    uint64_t awaited_oid;
    /* The scan position, which lets queries skip rows that are deleted but not yet vacuumed. Every
     * pending row either has an id of at least `from`, or was not visible in the PostgreSQL
     * snapshot `seen`. `newest` is the highest row id read so far. The position is valid only while
     * the table's filenode and the server's start time stay the same. */
    uint64_t from, newest;
    struct bytes seen; /* empty if there is no earlier snapshot */
    uint64_t filenode, server_start;
    struct bytes snapshot; /* taken at the start of the current transaction */
    uint64_t recheck_at_ms;
    char failure[256]; /* the last error message, kept so that it is not logged every second */
};

/* A put that is in flight. It is recorded in the database before it is sent: after a crash the same
 * rows are sent under the same write id, and take effect once. */
struct noted_put {
    struct ca_write write;
    struct batch batch; /* empty if no put is in flight */
    /* The xids of the rows that were read, in the order of batch.ids; 0 if the row was missing. An
     * id alone does not identify a row, because TRUNCATE can restart the sequence. */
    uint64_t xids[BATCH_ROWS_MAX];
    bool arrived; /* set by the caller once the put is in the log */
};

/* Connects with the libpq connection string `postgres`. On failure, logs the details and returns
 * ERR_CLOSED. */
MUST_USE enum err database_open(struct database *database, const char *postgres);
bool database_is_open(const struct database *database);

/* The next two functions return ERR_LOCKED if another relay holds the advisory lock on the outbox,
 * and ERR_CLOSED if the database failed. A relay with a direct connection keeps the lock until its
 * session ends. Relays behind a pooler hold the lock in shared mode, so several can be active, but
 * their transactions run one at a time. */
MUST_USE enum err database_has_rows(struct database *database, bool *has);

/* Replaces `put`, whose outcome must be known, with the next put, and reads the new put's rows into
 * database->rows. One database transaction removes the old put's rows if they reached the log,
 * chooses the next rows, and records them under the write id `write`. With `only_one`, the chosen
 * rows all come from a single application transaction.
 *
 * If another relay or an earlier process has already recorded a put, that put is returned instead,
 * and database->rows omits any rows that have since been deleted. After an error, `put` is
 * unchanged. */
MUST_USE enum err database_next(struct database *database, const struct ca_write *write,
                                bool only_one, struct noted_put *put);

/* Returns an 8-byte field of a binary result as a number, or 0 if the field has another size. */
uint64_t database_number(const PGresult *result, int row, int column);

#endif
