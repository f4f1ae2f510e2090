/* table_io.h - the connections of a comparison or repair, to PostgreSQL and to the cluster.
 *
 * Each statement is sent as one message, which is one transaction. A process that hangs therefore
 * holds no lock, and a connection pool keeps none of its settings. After any error, `failure` says
 * what happened, and the connections can still be used. */
#ifndef OUTBOX_TABLES_TABLE_IO_H
#define OUTBOX_TABLES_TABLE_IO_H

#include "outbox/outbox_options.h"
#include "protocol/log/cursor.h"

#include <libpq-fe.h>

#define TABLE_IO_WAITING UINT64_MAX

struct table_failure {
    const char *cause; /* a constant for the relay's report */
    char detail[512];  /* may quote data */
};

struct table_io {
    const struct outbox_options *options;
    /* Called between the steps of long work. `all` is 0 if it is not known, and TABLE_IO_WAITING
     * during a wait. The callback may run statements, and its error ends the work. */
    enum err (*on_step)(struct table_io *io, const char *what, uint64_t done, uint64_t all);

    PGconn *connection;
    PGresult *result; /* of the last statement, as text */
    struct ca *ca;    /* opened by table_io_read_head */
    struct table_failure failure;
    uint64_t paused_ms; /* the sum of all pauses */
};

void table_io_close(struct table_io *io);

/* Runs a statement at READ COMMITTED, in which $1 to $9 stand for the strings that follow. It gives
 * way to a migration, and is then repeated. Returns ERR_BAD_MESSAGE if a value in the database has
 * made it fail, ERR_DENIED for a missing grant, or ERR_CLOSED. */
#define TABLE_IO_RUN(io, ...) table_io_run(io, (const char *const[]){__VA_ARGS__})
MUST_USE enum err table_io_run(struct table_io *io, const char *const *sql_and_values);

/* Fields of the result, valid until the next statement. A null is an empty string, 0 or false. */
const char *table_io_text(const struct table_io *io, int row, int column);
uint64_t table_io_number(const struct table_io *io, int row, int column);
bool table_io_flag(const struct table_io *io, int row, int column);

/* A number as a string, which is valid until the end of the block. */
#define DECIMAL(number) table_io_decimal(number, (char[24]){0})
const char *table_io_decimal(uint64_t number, char text[24]);

/* Repeats a statement while its first field says what it is waiting for. Returns ERR_TIMEOUT, with
 * `cause`, if that stays the same for too long. */
#define TABLE_IO_WAIT(io, cause, ...) table_io_wait(io, cause, (const char *const[]){__VA_ARGS__})
MUST_USE enum err table_io_wait(struct table_io *io, const char *cause,
                                const char *const *sql_and_values);

void table_io_pause(struct table_io *io, uint64_t ms);

/* Reads the linearizable head of the log. */
MUST_USE enum err table_io_read_head(struct table_io *io, struct cursor *head);

/* Takes the result of a call to the cluster. After an error, the handle is closed. */
MUST_USE enum err table_io_check(struct table_io *io, enum ca_code code);

/* Fails with ERR_CLOSED, because the schema must be upgraded. */
enum err table_io_fail_for_older_schema(struct table_io *io);

/* Sets `failure`, and returns `err`. */
MUST_USE enum err table_io_fail(struct table_io *io, enum err err, const char *cause,
                                const char *format, ...) __attribute__((format(printf, 4, 5)));

#endif
