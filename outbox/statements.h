/* statements.h - the SQL statements of the relay, as a table of names and SQL strings. Results are
 * returned in binary format. */
#ifndef OUTBOX_STATEMENTS_H
#define OUTBOX_STATEMENTS_H

// clang-format off

/* The size of a string in UTF-8. Conversion is skipped if the database encoding does not require
 * it, because octet_length can then return the size without reading a large value. */
#define UTF8_BYTES(text)                                                                    \
    "coalesce(CASE WHEN getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') "                    \
    "THEN octet_length(" text ") ELSE octet_length(convert_to(" text ", 'UTF8')) END, 0) "

/* The size of a row's strings and data. The size of the tags is estimated as the length of the
 * array's text form, plus 2 bytes per tag. */
#define ROW_BYTES                                                                           \
    "(" UTF8_BYTES("key") "+ " UTF8_BYTES("ctype") "+ " UTF8_BYTES("tags::text")            \
    "+ 2 * cardinality(tags) + " UTF8_BYTES("headers::text") "+ " UTF8_BYTES("data")        \
    "+ coalesce(octet_length(data_bytes), 0))::bigint AS bytes "

#define LAST_ID_OF(xid) "(SELECT max(id) FROM changeagent.outbox WHERE xid = " xid ") "

/* Selects the first 1024 rows of `query` by id, with the columns of struct batch_row. */
#define BATCH_ROWS(query)                                                                   \
    "WITH first AS MATERIALIZED (" query " ORDER BY id LIMIT 1024), "                       \
    "ends AS MATERIALIZED (SELECT xid, " LAST_ID_OF("each.xid") "AS last_id "               \
    "FROM (SELECT DISTINCT xid FROM first) AS each) "                                       \
    "SELECT id, xid, last_id, bytes FROM first JOIN ends USING (xid) ORDER BY id"

#define CURRENT_XMAX "(SELECT pg_snapshot_xmax(pg_current_snapshot())) "

/* Selects the rows below id $1 that were not visible in snapshot $2. The first SELECT covers the
 * transactions that the snapshot lists as in progress. The second covers the transactions from the
 * snapshot's xmax on, which are also invisible but not listed.
 *
 * The comparison with CURRENT_XMAX excludes rows that were restored from another server with an xid
 * that this server has not reached yet. `id + 0` keeps the planner from using the primary key. */
#define LATE_ROWS(columns)                                                                  \
    "SELECT " columns "FROM changeagent.outbox WHERE id + 0 < $1::bigint "                  \
    "AND xid = ANY (ARRAY(SELECT pg_snapshot_xip($2::pg_snapshot))) UNION ALL "             \
    "SELECT " columns "FROM changeagent.outbox WHERE id + 0 < $1::bigint "                  \
    "AND xid >= pg_snapshot_xmax($2::pg_snapshot) AND xid < " CURRENT_XMAX

/* The first key of the relay's advisory locks: "chag" in ASCII. */
#define LOCK_CLASS "1667785063"

/* Tries to take the relay's advisory lock, and then the lock that older relay versions use. The
 * older lock is identified by the oid of the table changeagent.relay. A restore changes that oid
 * while an older relay may still be running, so both the previous oid ($1, unless it is 0) and the
 * current oid are locked.
 *
 * Returns whether all locks were taken, the current oid, the outbox table's filenode, the server's
 * start time, and the snapshot. The caller uses the filenode and start time to detect a TRUNCATE, a
 * restore or a failover. */
#define TRY_LOCKS(try_lock)                                                                 \
    "SELECT CASE WHEN NOT " try_lock "(" LOCK_CLASS ", 1) THEN false "                      \
    "WHEN NOT " try_lock "(coalesce(nullif($1::oid, 0), relay)::int, 0) THEN false "        \
    "ELSE " try_lock "(relay::int, 0) END, relay::bigint, "                                 \
    "pg_relation_filenode('changeagent.outbox')::bigint, pg_postmaster_start_time(), "      \
    "pg_current_snapshot()::text "                                                          \
    "FROM (SELECT to_regclass('changeagent.relay')::oid) AS tables (relay)"

/* The name and SQL of each statement. REMOVE uses subqueries and IS TRUE to force the planner to
 * look rows up by primary key. */
#define STATEMENT_TABLE(X)                                                                  \
    X(LOCK_FOR_SESSION, TRY_LOCKS("pg_try_advisory_lock"))                                  \
    X(LOCK_FOR_TRANSACTION, TRY_LOCKS("pg_try_advisory_xact_lock_shared"))                  \
    X(HAS_ROWS,                                                                             \
      "SELECT EXISTS (SELECT FROM changeagent.outbox WHERE id >= $1::bigint) "              \
      "OR EXISTS (" LATE_ROWS("") ")")                                                      \
    X(FIRST_ROWS, BATCH_ROWS(                                                               \
      "(SELECT id, xid, " ROW_BYTES "FROM changeagent.outbox "                              \
      "WHERE id >= $1::bigint ORDER BY id LIMIT 1024) UNION ALL "                           \
      LATE_ROWS("id, xid, " ROW_BYTES)))                                                    \
    X(FIRST_PASSED_ROW,                                                                     \
      "SELECT id FROM changeagent.outbox WHERE id < $1::bigint "                            \
      "AND (pg_visible_in_snapshot(xid, $2::pg_snapshot) OR xid >= " CURRENT_XMAX ") "      \
      "ORDER BY id LIMIT 1")                                                                \
    X(ROWS_ENDING_BEFORE, BATCH_ROWS(                                                       \
      "SELECT id, xid, " ROW_BYTES "FROM changeagent.outbox AS other "                      \
      "WHERE id < " LAST_ID_OF("$1::xid8") "AND xid <> $1::xid8 "                           \
      "AND " LAST_ID_OF("other.xid") "< " LAST_ID_OF("$1::xid8")))                          \
    X(ROWS_OF_ONE,                                                                          \
      "SELECT id, xid, " LAST_ID_OF("$1::xid8") ", " ROW_BYTES                              \
      "FROM changeagent.outbox WHERE xid = $1::xid8 ORDER BY id LIMIT 1024")                \
    X(REMOVE,                                                                               \
      "DELETE FROM changeagent.outbox WHERE id = ANY (ARRAY(SELECT (SELECT id "             \
      "FROM changeagent.outbox WHERE id = sent.id AND (xid = sent.xid) IS TRUE) "           \
      "FROM unnest($1::bigint[], $2::xid8[]) AS sent (id, xid)))")                          \
    X(READ_NOTE, "SELECT txid, born, ids::text, unfinished FROM changeagent.relay")         \
    X(WRITE_NOTE,                                                                           \
      "INSERT INTO changeagent.relay (txid, born, ids, unfinished) "                        \
      "VALUES ($1::bytea, $2::bigint, $3::bigint[], $4::xid8) "                             \
      "ON CONFLICT (only_row) DO UPDATE SET txid = excluded.txid, "                         \
      "born = excluded.born, ids = excluded.ids, unfinished = excluded.unfinished")         \
    X(READ_ROWS,                                                                            \
      "SELECT id, xid, type, key, delete, ctype, "                                          \
      "coalesce(data_bytes, textsend(data)), cardinality(tags)::bigint, "                   \
      "tags || ARRAY['outbox-id', id::text] || ARRAY(SELECT unnest(ARRAY[h.key, h.value]) " \
      "FROM jsonb_each_text(headers) AS h WHERE h.value IS NOT NULL) "                      \
      "FROM unnest($1::bigint[]) WITH ORDINALITY AS chosen (id, place) "                    \
      "JOIN changeagent.outbox USING (id) ORDER BY place")

enum statement {
#define STATEMENT_ENUM(name, sql) STATEMENT_##name,
    STATEMENT_TABLE(STATEMENT_ENUM)
#undef STATEMENT_ENUM
    STATEMENT_COUNT
};

/* These are not prepared, because the schema may lack their columns and table (ledger.h). */
#define READ_SENT "SELECT sent, lost FROM changeagent.relay WHERE only_row"
#define WRITE_SENT "UPDATE changeagent.relay SET sent = $1 WHERE only_row"
#define SUPERSEDE                                                                           \
    "UPDATE changeagent.rejected SET superseded = true FROM changeagent.outbox "            \
    "WHERE outbox.id = ANY ($1::bigint[]) AND rejected.key = outbox.key "                   \
    "AND rejected.id < outbox.id AND NOT superseded"

/* Applies the settings, skipping any that this version of PostgreSQL does not have. */
#define SET_CONFIG(is_local, settings)                                                      \
    "SELECT pg_catalog.set_config(name, value, " is_local ") FROM (VALUES " settings ") "   \
    "AS settings (name, value) WHERE pg_catalog.current_setting(name, true) IS NOT NULL; "

/* The settings for every connection.
 *
 * Sequential and bitmap scans are disabled: a queue table alternates between empty and full, so its
 * statistics mislead the planner, and every statement has an index to use. Commits are synchronous,
 * because a put must not be sent before its record in changeagent.relay would survive a failover.
 *
 * For an SQL_ASCII database, the client encoding is also SQL_ASCII, so that PostgreSQL does not
 * validate the text. Invalid UTF-8 is instead rejected when it is written to the log, where the
 * relay can report the error with a row id. */
#define SETTINGS                                                                            \
    "('search_path', 'pg_catalog'), ('enable_seqscan', 'off'), ('enable_bitmapscan', 'off'), " \
    "('jit', 'off'), ('plan_cache_mode', 'force_generic_plan'), ('synchronous_commit', 'on'), " \
    "('statement_timeout', '0'), ('lock_timeout', '0'), ('transaction_timeout', '0'), "     \
    "('idle_in_transaction_session_timeout', '15s'), "                                      \
    "('client_encoding', CASE WHEN pg_catalog.getdatabaseencoding() = 'SQL_ASCII' "         \
    "THEN 'SQL_ASCII' ELSE 'UTF8' END)"

/* The settings for a direct connection. Its session holds the relay's advisory lock, so the server
 * must close the session when the relay has vanished or hangs. A healthy relay is idle for at most
 * 10 s, the upper limit of poll_ms, so it does not reach the idle timeout. */
#define SESSION_SETTINGS                                                                    \
    SET_CONFIG("false", SETTINGS ", ('tcp_keepalives_idle', '4'), "                         \
    "('tcp_keepalives_interval', '2'), ('tcp_keepalives_count', '3'), "                     \
    "('tcp_user_timeout', '10000'), ('idle_session_timeout', '15s')")

/* Begins a transaction, with locks that serialize the transactions of all relays and block
 * TRUNCATE. A database restore locks the two tables in the opposite order, so it can deadlock with
 * the relay. The short lock_timeout makes the relay's transaction fail first, before PostgreSQL
 * would abort the restore. */
#define BEGIN_WITH(settings)                                                                \
    "BEGIN ISOLATION LEVEL READ COMMITTED; " settings                                       \
    "SELECT pg_advisory_xact_lock(" LOCK_CLASS ", 2); "                                     \
    "LOCK changeagent.outbox IN ACCESS SHARE MODE; SET LOCAL lock_timeout = '500ms'; "      \
    "LOCK changeagent.relay IN ROW EXCLUSIVE MODE; SET LOCAL lock_timeout = 0"

#define BEGIN_DIRECT BEGIN_WITH("")
#define BEGIN_POOLED BEGIN_WITH(SET_CONFIG("true", SETTINGS))

// clang-format on

#endif
