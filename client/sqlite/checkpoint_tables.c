#include "client/sqlite/checkpoint_tables.h"

#include "common/json_out.h"
#include "common/utf8.h"
#include "protocol/export/dump_json.h"

const char checkpoint_tables_sql[] =
    "PRAGMA application_id = 0x63614350;"
    "PRAGMA user_version = 1;"
    "CREATE TABLE about (name TEXT PRIMARY KEY, value) WITHOUT ROWID;"
    "CREATE TABLE changes (id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, ts INTEGER NOT NULL,"
    " type INTEGER NOT NULL, tags TEXT NOT NULL, headers, ctype TEXT, writer BLOB, data);";

static void encode_tags(const struct ca_row *row, struct bytes *out)
{
    struct json_out json = {.to = out};
    bytes_clear(out);
    json_out_begin(&json, NULL, '[');
    for (uint32_t i = 0; i < row->tag_count; i++)
        json_out_text(&json, NULL, SPAN_OF(row->tags[i]));
    json_out_end(&json, ']');
}

int checkpoint_tables_bind_text(sqlite3_stmt *statement, int at, struct span text)
{
    return sqlite3_bind_text64(statement, at, text.size > 0 ? (const char *)text.data : "",
                               text.size, SQLITE_STATIC, SQLITE_UTF8);
}

static int bind_blob(sqlite3_stmt *statement, int at, struct span blob)
{
    return sqlite3_bind_blob64(statement, at, blob.size > 0 ? (const void *)blob.data : "",
                               blob.size, SQLITE_STATIC);
}

/* Returns true if the data can be stored as TEXT and read back unchanged in any language: it must
 * be UTF-8 without a NUL, because SQLite tools truncate text at a NUL. */
static bool is_plain_text(struct span data)
{
    return (data.size == 0 || memchr(data.data, 0, data.size) == NULL) && utf8_is_valid(data);
}

static int bind_headers(sqlite3_stmt *put, int at, struct span headers, struct bytes *json)
{
    if (headers.size == 0)
        return sqlite3_bind_null(put, at);
    bytes_clear(json);
    if (!dump_json_encode_headers(headers, json))
        return bind_blob(put, at, headers);
    return checkpoint_tables_bind_text(put, at, bytes_span(json));
}

int checkpoint_tables_bind_row(sqlite3_stmt *put, const struct ca_row *row, struct bytes *tags,
                               struct bytes *headers)
{
    struct span ctype = SPAN_OF(row->ctype), writer = SPAN_OF(row->writer);
    struct span data = SPAN_OF(row->data);
    encode_tags(row, tags);
    int result = sqlite3_bind_int64(put, 1, (sqlite3_int64)row->id);
    result |= checkpoint_tables_bind_text(put, 2, SPAN_OF(row->key));
    result |= sqlite3_bind_int64(put, 3, (sqlite3_int64)row->ts);
    result |= sqlite3_bind_int64(put, 4, (sqlite3_int64)row->type);
    result |= checkpoint_tables_bind_text(put, 5, bytes_span(tags));
    result |= bind_headers(put, 6, SPAN_OF(row->headers), headers);
    result |=
        ctype.size > 0 ? checkpoint_tables_bind_text(put, 7, ctype) : sqlite3_bind_null(put, 7);
    result |= writer.size > 0 ? bind_blob(put, 8, writer) : sqlite3_bind_null(put, 8);
    result |=
        is_plain_text(data) ? checkpoint_tables_bind_text(put, 9, data) : bind_blob(put, 9, data);
    return result;
}
