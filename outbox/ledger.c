#include "outbox/ledger.h"

#include "common/clock.h"
#include "common/text.h"
#include "common/utf8.h"
#include "outbox/statements.h"

#include <inttypes.h>
#include <stdio.h>

// clang-format off
#define MAY(privilege) "has_table_privilege(to_regclass('changeagent.rejected'), '" privilege "')"
#define ROW_COLUMNS "xid, id, type, key, delete, tags, headers, ctype, data, data_bytes"

/* The cast fails if there is no schema at all, which needs other advice. */
static const char read_schema[] =
    "SELECT " IS_SCHEMA_OLDER ", "
    "(" MAY("SELECT") " AND " MAY("INSERT") " AND " MAY("UPDATE") ") IS TRUE, "
    "'changeagent.relay'::regclass";
/* After a dump without data there are only triggers, which pg_depend finds by an index. */
static const char find_tables[] =
    "SELECT CASE WHEN pg_relation_size(to_regclass('changeagent.published')) > 0 "
    "THEN has_table_privilege(to_regclass('changeagent.tables'), 'SELECT') OR EXISTS ("
    "SELECT FROM pg_trigger WHERE tgfoid = (SELECT to_regproc('changeagent.capture'))) "
    "ELSE EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_proc'::regclass "
    "AND refobjid = (SELECT to_regproc('changeagent.capture'))) END IS TRUE";
static const char may_read_tables[] =
    "SELECT has_table_privilege(to_regclass('changeagent.tables'), 'SELECT') IS TRUE";
static const char find_timed[] =
    "SELECT coalesce((SELECT min(id) FROM changeagent.outbox WHERE id BETWEEN $1 AND $1), "
    "(SELECT max(id) FROM changeagent.outbox))";
static const char read_identity[] = "SELECT min(identity) FROM changeagent.relay";
static const char write_identity[] = "UPDATE changeagent.relay SET identity = $1 WHERE only_row";
static const char write_verdict[] =
    "UPDATE changeagent.relay SET lost = least(lost, $3::bigint), "
    "sent = CASE WHEN coalesce(sent, '') = $1 THEN nullif($2, '') ELSE sent END WHERE only_row";
static const char count_parked[] =
    "SELECT count(*) FROM changeagent.rejected WHERE NOT superseded";
static const char clear_note[] =
    "UPDATE changeagent.relay SET ids = '{}', unfinished = '0' "
    "WHERE only_row AND txid = decode($1, 'hex') AND ids <> '{}'";
static const char count_rows[] = "SELECT count(*) FROM changeagent.outbox WHERE xid = $1::xid8";
static const char park[] =
    "WITH moved AS (DELETE FROM changeagent.outbox WHERE xid = $1::xid8 RETURNING *) "
    "INSERT INTO changeagent.rejected (" ROW_COLUMNS ", reason) "
    "SELECT " ROW_COLUMNS ", $2 FROM moved";
static const char drop[] = "DELETE FROM changeagent.outbox WHERE xid = $1::xid8 "
    "AND (" IS_REPAIR "OR headers ? '" RECEIPT_HEADER "')";
/* See sql/last_event.sql. A trigger of the user's may keep copies, which are resent after a loss. */
static const char read_last_event[] =
    "SELECT pg_sequence_last_value(found) FROM to_regclass('changeagent.last_event') AS found "
    "WHERE has_sequence_privilege(found, 'SELECT') AND EXISTS (SELECT FROM pg_trigger "
    "WHERE tgrelid = 'changeagent.relay'::regclass AND tgname = 'note_event' AND tgenabled = 'A') "
    "AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'changeagent.outbox'::regclass "
    "AND tgtype & 8 <> 0)";
static const char count_dropped[] =
    "UPDATE changeagent.relay SET dropped = dropped + $1, drop_error = $2 WHERE only_row";
// clang-format on

static enum err time_a_row(struct database *database)
{
    struct ledger *ledger = &database->ledger;
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, (int64_t)ledger->timed_id);
    TRY(database_run(database, find_timed, 1, (const char *const[]){text}));
    uint64_t id = database_number(database->result, 0, 0);
    if (id != ledger->timed_id || id == 0)
        ledger->timed_ms = clock_now_ms();
    ledger->timed_id = id;
    ledger->waited_ms = clock_now_ms() - ledger->timed_ms;
    return ERR_NONE;
}

enum err ledger_read(struct database *database)
{
    struct ledger *ledger = &database->ledger;
    TRY(database_run(database, read_schema, 0, NULL));
    if (*PQgetvalue(database->result, 0, 0) != 0)
        return database_fail_for_older_schema(database);
    ledger->may_park = *PQgetvalue(database->result, 0, 1) != 0;
    ledger->is_known = true;
    TRY(database_begin(database));
    TRY(database_read_policies(database));
    ledger->is_lost = false;
    ledger->parked = 0;
    TRY(database_read_sent(database));
    TRY(database_run(database, read_last_event, 0, NULL));
    bool has_last_event = PQntuples(database->result) == 1 && !PQgetisnull(database->result, 0, 0);
    ledger->last_event_id = has_last_event ? database_number(database->result, 0, 0) : UINT64_MAX;
    TRY(time_a_row(database));
    TRY(database_run(database, read_identity, 0, NULL));
    snprintf(ledger->identity, sizeof ledger->identity, "%s", PQgetvalue(database->result, 0, 0));
    if (ledger->may_park) {
        TRY(database_run(database, count_parked, 0, NULL));
        ledger->parked = database_number(database->result, 0, 0);
    }
    return database_run(database, "COMMIT", 0, NULL);
}

enum err ledger_record_verdict(struct database *database, const char *cursor, bool is_lost,
                               uint64_t shared_id)
{
    struct ledger *ledger = &database->ledger;
    char id[24];
    snprintf(id, sizeof id, "%" PRIu64, shared_id);
    if (strcmp(cursor, ledger->sent) != 0) {
        TRY(database_begin(database));
        TRY(database_run(database, write_verdict, 3,
                         (const char *const[]){ledger->sent, cursor, is_lost ? id : NULL}));
        TRY(database_read_sent(database));
        if (is_lost && !ledger->is_lost)
            return database_fail_without_effect(database, "UPDATE on changeagent.relay");
        TRY(database_run(database, "COMMIT", 0, NULL));
    }
    snprintf(ledger->judged, sizeof ledger->judged, "%s", cursor);
    memcpy(ledger->sent, ledger->judged, sizeof ledger->sent);
    return ERR_NONE;
}

/* Text that the database cannot store would keep the rows from being parked. */
static void copy_reason(const struct database *database, const char *reason, char text[256])
{
    const char *encoding = PQparameterStatus(database->connection, "server_encoding");
    span_to_string(text, 256, SPAN_TEXT(reason));
    if (encoding != NULL && strcmp(encoding, "UTF8") == 0 && utf8_is_valid(SPAN_TEXT(text)))
        return;
    for (; *text != '\0'; text++)
        if ((uint8_t)*text >= 0x80)
            *text = '?';
}

/* Begins a transaction that clears the note of `put`. No row changes if that has been replaced. */
static enum err begin_removal(struct database *database, const struct noted_put *put, char xid[24])
{
    char txid[2 * sizeof put->write.txid + 1];
    hex_encode(put->write.txid, sizeof put->write.txid, txid);
    snprintf(xid, 24, "%" PRIu64, noted_put_only_xid(put));
    TRY(database_begin(database));
    return database_run(database, clear_note, 1, (const char *const[]){txid});
}

enum err ledger_park(struct database *database, const struct noted_put *put, const char *reason,
                     uint64_t *count)
{
    char xid[24], text[256];
    *count = 0;
    TRY(begin_removal(database, put, xid));
    copy_reason(database, reason, text);
    if (database_rows_changed(database) == 1) {
        TRY(database_run(database, count_rows, 1, (const char *const[]){xid}));
        *count = database_number(database->result, 0, 0);
        TRY(database_run(database, park, 2, (const char *const[]){xid, text}));
        if (database_rows_changed(database) != *count)
            return database_fail_without_effect(database, "moving rows to changeagent.rejected");
    }
    return database_run(database, "COMMIT", 0, NULL);
}

enum err ledger_drop(struct database *database, const struct noted_put *put, const char *error,
                     uint64_t *count)
{
    char xid[24];
    *count = 0;
    TRY(begin_removal(database, put, xid));
    if (database_rows_changed(database) == 1) {
        TRY(database_run(database, drop, 1, (const char *const[]){xid}));
        *count = database_rows_changed(database);
        if (*count == 0)
            return database_fail_without_effect(database, "DELETE on changeagent.outbox");
    }
    if (*count > 0 && error != NULL)
        TRY(database_run(database, count_dropped, 2,
                         (const char *const[]){PQcmdTuples(database->result), error}));
    return database_run(database, "COMMIT", 0, NULL);
}

enum err ledger_record_identity(struct database *database)
{
    if (strcmp(database->ledger.identity, database->identity) == 0)
        return ERR_NONE;
    TRY(database_begin(database));
    TRY(database_run(database, write_identity, 1, (const char *const[]){database->identity}));
    memcpy(database->ledger.identity, database->identity, sizeof database->identity);
    return database_run(database, "COMMIT", 0, NULL);
}

enum err ledger_read_run(struct database *database, char *run, size_t capacity)
{
    run[0] = '\0';
    TRY(database_run(database, may_read_tables, 0, NULL));
    if (*PQgetvalue(database->result, 0, 0) == 0)
        return ERR_NONE;
    TRY(database_run(database, "SELECT coalesce(min(server), '') FROM changeagent.tables", 0,
                     NULL));
    span_to_string(run, capacity, SPAN_TEXT(PQgetvalue(database->result, 0, 0)));
    return ERR_NONE;
}

enum err ledger_has_tables(struct database *database, bool *has)
{
    TRY(database_run(database, find_tables, 0, NULL));
    *has = *PQgetvalue(database->result, 0, 0) != 0;
    return ERR_NONE;
}
