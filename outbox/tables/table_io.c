#include "outbox/tables/table_io.h"

#include "common/clock.h"
#include "common/text.h"
#include "outbox/database.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000, LOCK_PAUSE_MS = 500, POLL_MAX_MS = 200, NAME_WAIT_MS = 1000 };

/* A statement gives up a lock before PostgreSQL looks for a deadlock, so that it is never the
 * application that fails. Each has an index to use, whatever the statistics say. */
static const char settings[] =
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = pg_catalog; "
    "SET LOCAL lock_timeout = 500; SET LOCAL statement_timeout = 0; SET LOCAL array_nulls = on; "
    "SET LOCAL row_security = on; SET LOCAL jit = off; SET LOCAL enable_seqscan = off; "
    "SET LOCAL enable_indexscan = on; SET LOCAL enable_bitmapscan = off; "
    "SET LOCAL max_parallel_workers_per_gather = 0; ";

enum err table_io_fail(struct table_io *io, enum err err, const char *cause, const char *format,
                       ...)
{
    char *detail = io->failure.detail;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(detail, sizeof io->failure.detail, format, arguments);
    va_end(arguments);
    detail[strcspn(detail, "\n")] = '\0';
    io->failure.cause = cause;
    return err;
}

void table_io_pause(struct table_io *io, uint64_t ms)
{
    io->paused_ms += ms;
    usleep((useconds_t)(ms * 1000));
}

void table_io_close(struct table_io *io)
{
    PQclear(io->result);
    PQfinish(io->connection);
    ca_close(io->ca);
    io->result = NULL;
    io->connection = NULL;
    io->ca = NULL;
}

/* ---- PostgreSQL ------------------------------------------------------------------------------ */

static bool has_state(const struct table_io *io, const char *start)
{
    const char *state = PQresultErrorField(io->result, PG_DIAG_SQLSTATE);
    return state != NULL && string_starts_with(state, start);
}

enum err table_io_fail_for_older_schema(struct table_io *io)
{
    return table_io_fail(io, ERR_CLOSED,
                         "the schema is too old, so apply changeagent-outbox --schema",
                         "the schema changeagent is too old for this program; upgrade it: "
                         "changeagent-outbox --schema | psql DATABASE");
}

static enum err fail_in_database(struct table_io *io)
{
    const char *message = PQresultErrorField(io->result, PG_DIAG_MESSAGE_PRIMARY);
    if (has_state(io, "42501"))
        return table_io_fail(io, ERR_DENIED, "the relay's role lacks a grant",
                             "%s; see the grants in docs/postgresql.md", message);
    /* The constraint is that of an older dump, which was restored over the schema. */
    if ((has_state(io, "42883") && strstr(message, "place_order") != NULL) ||
        (has_state(io, "23514") && strstr(message, "delete_needs_a_key") != NULL))
        return table_io_fail_for_older_schema(io);
    bool is_value = has_state(io, "22") || has_state(io, "54");
    return table_io_fail(io, is_value ? ERR_BAD_MESSAGE : ERR_CLOSED, "the database fails", "%s",
                         message != NULL ? message : PQerrorMessage(io->connection));
}

static enum err compose(struct table_io *io, const char *const *words, struct bytes *sql)
{
    bytes_append_span(sql, SPAN_TEXT(settings));
    for (const char *at = words[0]; *at != '\0'; at++) {
        if (*at != '$') {
            bytes_append(sql, at, 1);
            continue;
        }
        const char *value = words[*++at - '0'];
        char *literal = PQescapeLiteral(io->connection, value, strlen(value));
        if (literal == NULL)
            return fail_in_database(io);
        bytes_append_span(sql, SPAN_TEXT(literal));
        PQfreemem(literal);
    }
    bytes_append(sql, "", 1);
    return ERR_NONE;
}

enum err table_io_run(struct table_io *io, const char *const *sql_and_values)
{
    SCOPED(bytes) sql = {0};
    PQclear(io->result);
    io->result = NULL;
    if (PQstatus(io->connection) != CONNECTION_OK) {
        PQfinish(io->connection);
        io->connection = database_connect(io->options->postgres);
    }
    if (PQstatus(io->connection) != CONNECTION_OK)
        return fail_in_database(io);
    TRY(compose(io, sql_and_values, &sql));
    for (uint64_t end_ms = clock_now_ms() + PATIENCE_MS; clock_now_ms() < end_ms;) {
        PQclear(io->result);
        io->result = PQexec(io->connection, (const char *)sql.data);
        if (PQresultStatus(io->result) == PGRES_TUPLES_OK)
            return ERR_NONE;
        if (!has_state(io, "55P03") && !has_state(io, "40P01"))
            return fail_in_database(io);
        table_io_pause(io, LOCK_PAUSE_MS);
    }
    return table_io_fail(io, ERR_CLOSED, "a table stays locked",
                         "the table or the outbox stays locked; pg_locks shows by whom");
}

const char *table_io_text(const struct table_io *io, int row, int column)
{
    return row < PQntuples(io->result) ? PQgetvalue(io->result, row, column) : "";
}

uint64_t table_io_number(const struct table_io *io, int row, int column)
{
    return strtoull(table_io_text(io, row, column), NULL, 10);
}

bool table_io_flag(const struct table_io *io, int row, int column)
{
    return *table_io_text(io, row, column) == 't';
}

const char *table_io_decimal(uint64_t number, char text[24])
{
    text[format_u64(number, text)] = '\0';
    return text;
}

enum err table_io_wait(struct table_io *io, const char *cause, const char *const *sql_and_values)
{
    char what[256] = "";
    for (uint64_t began_ms = clock_now_ms(), changed_ms = began_ms;;) {
        TRY(table_io_run(io, sql_and_values));
        const char *awaited = table_io_text(io, 0, 0);
        if (*awaited == '\0')
            return ERR_NONE;
        if (strncmp(awaited, what, sizeof what - 1) != 0)
            changed_ms = clock_now_ms();
        span_to_string(what, sizeof what, SPAN_TEXT(awaited));
        if (clock_now_ms() - changed_ms >= PATIENCE_MS)
            return table_io_fail(io, ERR_TIMEOUT, cause, "gave up %s", what);
        if (clock_now_ms() - began_ms >= NAME_WAIT_MS)
            TRY(io->on_step(io, what, 0, TABLE_IO_WAITING));
        table_io_pause(io, min_u64(3 + (clock_now_ms() - began_ms) / 8, POLL_MAX_MS));
    }
}

/* ---- the cluster ----------------------------------------------------------------------------- */

enum err table_io_check(struct table_io *io, enum ca_code code)
{
    if (code == CA_OK)
        return ERR_NONE;
    struct ca_error error = *ca_last_error(io->ca);
    ca_close(io->ca);
    io->ca = NULL;
    if (strcmp(error.name, err_name(ERR_DENIED)) == 0)
        return table_io_fail(io, ERR_DENIED, "the certificate may not read all keys",
                             "the certificate may not read every key of the pattern: %s",
                             error.detail);
    return table_io_fail(io, ERR_CLOSED, "the log cannot be read", "%s: %s", error.name,
                         error.detail);
}

enum err table_io_read_head(struct table_io *io, struct cursor *head)
{
    const struct ca_options options = {.linearizable = true};
    struct ca_head found;
    if (io->ca == NULL && client_config_open(&io->options->client, &options, &io->ca) != CA_OK)
        return table_io_fail(io, ERR_CONFIG, "the log cannot be read",
                             "cannot create a client; check the endpoints and the credentials");
    TRY(table_io_check(io, ca_head(io->ca, &found)));
    if (cursor_parse(SPAN_TEXT(found.cursor), head) != ERR_NONE)
        return table_io_fail(io, ERR_CLOSED, "the log cannot be read", "its head is invalid");
    return ERR_NONE;
}
