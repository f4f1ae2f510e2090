#include "outbox/ledger.h"

#include "common/text.h"
#include "common/utf8.h"

#include <inttypes.h>
#include <stdio.h>

// clang-format off
#define MAY(privilege) "has_table_privilege(to_regclass('changeagent.rejected'), '" privilege "')"
#define ROW_COLUMNS "xid, id, type, key, delete, tags, headers, ctype, data, data_bytes"

/* PostgreSQL rejects every update of a published table that has no replica identity. */
static const char read_schema[] =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'changeagent.relay'::regclass "
    "AND attname = 'sent'), "
    "(" MAY("SELECT") " AND " MAY("INSERT") " AND " MAY("UPDATE") ") IS TRUE, "
    "EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('changeagent.rejected') "
    "AND (relreplident = 'f' OR pg_get_replica_identity_index(oid) IS NOT NULL)) "
    "OR NOT EXISTS (SELECT FROM pg_publication_tables JOIN pg_publication USING (pubname) "
    "WHERE pubupdate AND schemaname = 'changeagent' AND tablename = 'rejected')";
static const char write_verdict[] =
    "UPDATE changeagent.relay SET lost = least(lost, $3::bigint), "
    "sent = CASE WHEN sent = $1 THEN nullif($2, '') ELSE sent END WHERE only_row";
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
// clang-format on

enum err ledger_read(struct database *database)
{
    struct ledger *ledger = &database->ledger;
    TRY(database_run(database, read_schema, 0, NULL));
    ledger->has_columns = *PQgetvalue(database->result, 0, 0) != 0;
    ledger->may_park = *PQgetvalue(database->result, 0, 1) != 0;
    ledger->may_supersede = ledger->may_park && *PQgetvalue(database->result, 0, 2) != 0;
    ledger->is_known = true;
    TRY(database_begin(database));
    TRY(database_read_policies(database));
    ledger->is_lost = false;
    ledger->parked = 0;
    TRY(database_read_sent(database));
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
    if (ledger->has_columns && strcmp(cursor, ledger->sent) != 0) {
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

enum err ledger_park(struct database *database, const struct noted_put *put, const char *reason,
                     uint64_t *count)
{
    char txid[2 * sizeof put->write.txid + 1], xid[24], text[256];
    hex_encode(put->write.txid, sizeof put->write.txid, txid);
    snprintf(xid, sizeof xid, "%" PRIu64, noted_put_only_xid(put));
    *count = 0;
    TRY(database_begin(database));
    copy_reason(database, reason, text);
    TRY(database_run(database, clear_note, 1, (const char *const[]){txid}));
    if (database_rows_changed(database) == 1) {
        TRY(database_run(database, count_rows, 1, (const char *const[]){xid}));
        *count = database_number(database->result, 0, 0);
        TRY(database_run(database, park, 2, (const char *const[]){xid, text}));
        if (database_rows_changed(database) != *count)
            return database_fail_without_effect(database, "moving rows to changeagent.rejected");
    }
    return database_run(database, "COMMIT", 0, NULL);
}
