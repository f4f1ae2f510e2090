#include "outbox/tables/session.h"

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

enum err session_fail(struct session *session, enum err err, const char *cause, const char *format,
                      ...)
{
    char *detail = session->failure.detail;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(detail, sizeof session->failure.detail, format, arguments);
    va_end(arguments);
    detail[strcspn(detail, "\n")] = '\0';
    session->failure.cause = cause;
    return err;
}

void session_pause(struct session *session, uint64_t ms)
{
    session->paused_ms += ms;
    usleep((useconds_t)(ms * 1000));
}

void session_close(struct session *session)
{
    PQclear(session->result);
    PQfinish(session->connection);
    ca_close(session->ca);
    session->result = NULL;
    session->connection = NULL;
    session->ca = NULL;
}

/* ---- PostgreSQL ------------------------------------------------------------------------------ */

static bool has_state(const struct session *session, const char *start)
{
    const char *state = PQresultErrorField(session->result, PG_DIAG_SQLSTATE);
    return state != NULL && string_starts_with(state, start);
}

static enum err fail_in_database(struct session *session)
{
    const char *message = PQresultErrorField(session->result, PG_DIAG_MESSAGE_PRIMARY);
    if (has_state(session, "42501"))
        return session_fail(session, ERR_DENIED, "the relay's role lacks a grant",
                            "%s; see the grants in docs/postgresql.md", message);
    bool is_value = has_state(session, "22") || has_state(session, "54");
    return session_fail(session, is_value ? ERR_BAD_MESSAGE : ERR_CLOSED, "the database fails",
                        "%s", message != NULL ? message : PQerrorMessage(session->connection));
}

static enum err compose(struct session *session, const char *const *words, struct bytes *sql)
{
    bytes_append_span(sql, SPAN_TEXT(settings));
    for (const char *at = words[0]; *at != '\0'; at++) {
        if (*at != '$') {
            bytes_append(sql, at, 1);
            continue;
        }
        const char *value = words[*++at - '0'];
        char *literal = PQescapeLiteral(session->connection, value, strlen(value));
        if (literal == NULL)
            return fail_in_database(session);
        bytes_append_span(sql, SPAN_TEXT(literal));
        PQfreemem(literal);
    }
    bytes_append(sql, "", 1);
    return ERR_NONE;
}

enum err session_run(struct session *session, const char *const *sql_and_values)
{
    SCOPED(bytes) sql = {0};
    PQclear(session->result);
    session->result = NULL;
    if (PQstatus(session->connection) != CONNECTION_OK) {
        PQfinish(session->connection);
        session->connection = database_connect(session->options->postgres);
    }
    if (PQstatus(session->connection) != CONNECTION_OK)
        return fail_in_database(session);
    TRY(compose(session, sql_and_values, &sql));
    for (uint64_t end_ms = clock_now_ms() + PATIENCE_MS; clock_now_ms() < end_ms;) {
        PQclear(session->result);
        session->result = PQexec(session->connection, (const char *)sql.data);
        if (PQresultStatus(session->result) == PGRES_TUPLES_OK)
            return ERR_NONE;
        if (!has_state(session, "55P03") && !has_state(session, "40P01"))
            return fail_in_database(session);
        session_pause(session, LOCK_PAUSE_MS);
    }
    return session_fail(session, ERR_CLOSED, "a table stays locked",
                        "the table or the outbox stays locked; pg_locks shows by whom");
}

const char *session_text(const struct session *session, int row, int column)
{
    return row < PQntuples(session->result) ? PQgetvalue(session->result, row, column) : "";
}

uint64_t session_number(const struct session *session, int row, int column)
{
    return strtoull(session_text(session, row, column), NULL, 10);
}

bool session_flag(const struct session *session, int row, int column)
{
    return *session_text(session, row, column) == 't';
}

const char *session_decimal(uint64_t number, char text[24])
{
    text[format_u64(number, text)] = '\0';
    return text;
}

enum err session_wait(struct session *session, const char *cause, const char *const *sql_and_values)
{
    char what[256] = "";
    for (uint64_t began_ms = clock_now_ms(), changed_ms = began_ms;;) {
        TRY(session_run(session, sql_and_values));
        const char *awaited = session_text(session, 0, 0);
        if (*awaited == '\0')
            return ERR_NONE;
        if (strncmp(awaited, what, sizeof what - 1) != 0)
            changed_ms = clock_now_ms();
        span_to_string(what, sizeof what, SPAN_TEXT(awaited));
        if (clock_now_ms() - changed_ms >= PATIENCE_MS)
            return session_fail(session, ERR_TIMEOUT, cause, "gave up %s", what);
        if (clock_now_ms() - began_ms >= NAME_WAIT_MS)
            TRY(session->on_step(session, what, 0, SESSION_WAITING));
        session_pause(session, min_u64(3 + (clock_now_ms() - began_ms) / 8, POLL_MAX_MS));
    }
}

/* ---- the cluster ----------------------------------------------------------------------------- */

enum err session_check(struct session *session, enum ca_code code)
{
    if (code == CA_OK)
        return ERR_NONE;
    struct ca_error error = *ca_last_error(session->ca);
    ca_close(session->ca);
    session->ca = NULL;
    if (strcmp(error.name, err_name(ERR_DENIED)) == 0)
        return session_fail(session, ERR_DENIED, "the certificate may not read all keys",
                            "the certificate may not read every key of the pattern: %s",
                            error.detail);
    return session_fail(session, ERR_CLOSED, "the log cannot be read", "%s: %s", error.name,
                        error.detail);
}

enum err session_read_head(struct session *session, struct cursor *head)
{
    const struct ca_options options = {.linearizable = true};
    struct ca_head found;
    if (session->ca == NULL &&
        client_config_open(&session->options->client, &options, &session->ca) != CA_OK)
        return session_fail(session, ERR_CONFIG, "the log cannot be read",
                            "cannot create a client; check the endpoints and the credentials");
    TRY(session_check(session, ca_head(session->ca, &found)));
    if (cursor_parse(SPAN_TEXT(found.cursor), head) != ERR_NONE)
        return session_fail(session, ERR_CLOSED, "the log cannot be read", "its head is invalid");
    return ERR_NONE;
}
