#include "client/c/checkpoint/checkpoint_file.h"

#include "client/c/checkpoint/shared_library.h"
#include "protocol/log/filter.h"
#include "protocol/log/private_mark.h"
#include "common/json_scan.h"
#include "protocol/wire.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    APPLICATION_ID = 0x63614350,
    STEP_ROWS = 1000, /* maximum number of rows scanned per call; about a millisecond of work */
};

#define POINTER_TO(name) __typeof__(&sqlite3_##name)

struct sqlite {
    POINTER_TO(open_v2) open_v2;
    POINTER_TO(close_v2) close_v2;
    POINTER_TO(prepare_v2) prepare_v2;
    POINTER_TO(step) step;
    POINTER_TO(finalize) finalize;
    POINTER_TO(column_int64) column_int64;
    POINTER_TO(column_type) column_type;
    POINTER_TO(column_blob) column_blob;
    POINTER_TO(column_bytes) column_bytes;
};

#define AT(name) {"sqlite3_" #name, offsetof(struct sqlite, name), LINKED(sqlite3_##name)}
static const struct shared_function functions[] = {
    AT(open_v2),      AT(close_v2),    AT(prepare_v2),  AT(step),         AT(finalize),
    AT(column_int64), AT(column_type), AT(column_blob), AT(column_bytes),
};

struct checkpoint_file {
    struct sqlite sqlite;
    sqlite3 *db;
    sqlite3_stmt *rows, *backwards;
    const struct texts *tags; /* the requested tags */
    uint64_t last_id;
    struct ca_row row;
    struct ca_bytes row_tags[TEXTS_MAX];
    struct texts texts;         /* the same tags as `row_tags`, as spans */
    struct bytes text, headers; /* buffers for the row's tags and headers, decoded from JSON */
    char reason[100];
};

/* ---- columns --------------------------------------------------------------------------------- */

static struct span column(struct checkpoint_file *file, sqlite3_stmt *statement, int number)
{
    const void *data = file->sqlite.column_blob(statement, number);
    int size = file->sqlite.column_bytes(statement, number);
    return SPAN(data, data != NULL ? (size_t)size : 0);
}

static struct ca_bytes bytes_of(struct span span)
{
    return (struct ca_bytes){span.data, span.size};
}

/* Points `*json` at a column, which must be JSON that begins with `bracket`. Reserves room in `out`
 * for all strings in the JSON, so that decoding a string cannot reallocate `out` and move the
 * earlier strings. Can fail with ERR_CORRUPT or ERR_NOMEM. */
static enum err read_json(struct checkpoint_file *file, sqlite3_stmt *statement, int number,
                          uint8_t bracket, struct span *json, struct bytes *out)
{
    struct json_fault fault;
    struct span text = column(file, statement, number);
    bytes_clear(out);
    if (!json_check(text, &fault))
        return ERR_CORRUPT;
    *json = json_trim(text);
    if (json->data[0] != bracket)
        return ERR_CORRUPT;
    return bytes_reserve(out, text.size) != NULL ? ERR_NONE : ERR_NOMEM;
}

/* Decodes a JSON string, appends it to `out`, and points `*text` at the result. */
static enum err decode_text(struct span quoted, struct bytes *out, struct span *text)
{
    size_t before = out->size;
    if (quoted.data[0] != '"' || !json_decode_text(quoted, out))
        return ERR_CORRUPT;
    *text = SPAN(out->data + before, out->size - before);
    return ERR_NONE;
}

/* Decodes the tags of the current row. They are valid until the next call. */
static enum err read_tags(struct checkpoint_file *file, sqlite3_stmt *statement, int number)
{
    struct span json, item;
    file->texts.count = 0;
    TRY(read_json(file, statement, number, '[', &json, &file->text));
    while (file->texts.count < TEXTS_MAX && json_next_item(&json, &item)) {
        struct span *tag = &file->texts.at[file->texts.count];
        TRY(decode_text(item, &file->text, tag));
        file->row_tags[file->texts.count++] = bytes_of(*tag);
    }
    return ERR_NONE;
}

/* Sets the row's headers, in msgpack format. A text column holds JSON and is converted; a blob
 * column already holds msgpack. */
static enum err read_headers(struct checkpoint_file *file, int number)
{
    SCOPED(bytes) pairs = {.soft = true};
    SCOPED(bytes) texts = {.soft = true};
    struct span json, members[2], text;
    uint32_t count = 0;
    int type = file->sqlite.column_type(file->rows, number);
    file->row.headers = (struct ca_bytes){0};
    if (type == SQLITE_BLOB)
        file->row.headers = bytes_of(column(file, file->rows, number));
    if (type != SQLITE_TEXT)
        return ERR_NONE;
    TRY(read_json(file, file->rows, number, '{', &json, &texts));
    for (; json_next_member(&json, &members[0], &members[1]); count++)
        for (int i = 0; i < 2; i++) {
            TRY(decode_text(members[i], &texts, &text));
            wire_pack_text(&pairs, text);
        }
    bytes_clear(&file->headers);
    wire_pack_map(&file->headers, count);
    bytes_append_span(&file->headers, bytes_span(&pairs));
    file->row.headers = bytes_of(bytes_span(&file->headers));
    return pairs.failed || file->headers.failed ? ERR_NOMEM : ERR_NONE;
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool is_asked_for(const struct checkpoint_file *file)
{
    static const struct texts none;
    const struct filter filter = {.any = file->tags, .all = &none, .none = &none};
    return filter_matches(&filter, &file->texts);
}

static enum err fill_row(struct checkpoint_file *file)
{
    const struct sqlite *sqlite = &file->sqlite;
    struct span data = column(file, file->rows, 7);
    file->row = (struct ca_row){
        .id = (uint64_t)sqlite->column_int64(file->rows, 0),
        .key = bytes_of(column(file, file->rows, 2)),
        .ts = (uint64_t)sqlite->column_int64(file->rows, 3),
        .type = (uint64_t)sqlite->column_int64(file->rows, 4),
        .ctype = bytes_of(column(file, file->rows, 5)),
        .writer = bytes_of(column(file, file->rows, 6)),
        .data = bytes_of(data),
        .data_size = data.size,
        .has_key = true,
        .tags = file->row_tags,
        .tag_count = file->texts.count,
    };
    return read_headers(file, 8);
}

enum err checkpoint_file_next(struct checkpoint_file *file, const struct ca_row **row)
{
    *row = NULL;
    if (file->row.id == file->last_id)
        return ERR_NONE;
    for (int i = 0; i < STEP_ROWS; i++) {
        if (file->sqlite.step(file->rows) != SQLITE_ROW)
            return ERR_IO;
        TRY(read_tags(file, file->rows, 1));
        if (!is_asked_for(file))
            continue;
        *row = &file->row;
        return fill_row(file);
    }
    return ERR_BUSY;
}

/* Scans the file backwards. The last id is found in advance so that the caller can tell whether a
 * change from checkpoint_file_next is the final change. */
enum err checkpoint_file_find_last(struct checkpoint_file *file)
{
    for (int i = 0; i < STEP_ROWS; i++) {
        int result = file->sqlite.step(file->backwards);
        if (result == SQLITE_DONE)
            return ERR_NONE;
        if (result != SQLITE_ROW)
            return ERR_IO;
        TRY(read_tags(file, file->backwards, 1));
        if (is_asked_for(file)) {
            file->last_id = (uint64_t)file->sqlite.column_int64(file->backwards, 0);
            return ERR_NONE;
        }
    }
    return ERR_BUSY;
}

const char *checkpoint_file_reason(const struct checkpoint_file *file)
{
    return file->reason;
}

uint64_t checkpoint_file_last_id(const struct checkpoint_file *file)
{
    return file->last_id;
}

/* ---- open and close -------------------------------------------------------------------------- */

static enum err prepare(struct checkpoint_file *file, const char *sql, sqlite3_stmt **statement)
{
    int result = file->sqlite.prepare_v2(file->db, sql, -1, statement, NULL);
    return result == SQLITE_OK ? ERR_NONE : result == SQLITE_NOMEM ? ERR_NOMEM : ERR_CORRUPT;
}

static enum err read_number(struct checkpoint_file *file, const char *sql, int64_t *number)
{
    sqlite3_stmt *statement;
    TRY(prepare(file, sql, &statement));
    bool found = file->sqlite.step(statement) == SQLITE_ROW;
    *number = found ? file->sqlite.column_int64(statement, 0) : 0;
    file->sqlite.finalize(statement);
    return found ? ERR_NONE : ERR_CORRUPT;
}

static enum err check_format(struct checkpoint_file *file)
{
    int64_t application, version;
    TRY(read_number(file, "PRAGMA application_id", &application));
    TRY(read_number(file, "PRAGMA user_version", &version));
    if (application != APPLICATION_ID)
        return ERR_CORRUPT;
    if (version == CHECKPOINT_FILE_VERSION)
        return ERR_NONE;
    snprintf(file->reason, sizeof file->reason,
             "it has format %lld, which this version cannot read", (long long)version);
    return ERR_VERSION;
}

/* Opens the file read-only through a URI, in which the characters %, ? and # must be escaped. */
static enum err open_database(struct checkpoint_file *file, const char *path)
{
    SCOPED(bytes) uri = {.soft = true};
    char escaped[4];
    bytes_append(&uri, "file:", 5);
    for (const char *at = path; *at != '\0'; at++) {
        bool has_meaning = strchr("%?#", *at) != NULL;
        if (has_meaning)
            snprintf(escaped, sizeof escaped, "%%%02x", *at);
        bytes_append(&uri, has_meaning ? escaped : at, has_meaning ? 3 : 1);
    }
    bytes_append(&uri, "?immutable=1", sizeof "?immutable=1");
    if (uri.failed)
        return ERR_NOMEM;
    int flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX;
    int result = file->sqlite.open_v2((const char *)uri.data, &file->db, flags, NULL);
    return result == SQLITE_OK ? ERR_NONE : result == SQLITE_NOMEM ? ERR_NOMEM : ERR_IO;
}

enum err checkpoint_file_open(struct checkpoint_file **gives, const char *path,
                              const struct texts *tags)
{
    struct checkpoint_file *file = *gives = calloc(1, sizeof *file);
    if (file == NULL)
        return ERR_NOMEM;
    file->tags = tags;
    file->text.soft = file->headers.soft = true;
    snprintf(file->reason, sizeof file->reason, "it is not a checkpoint");
    TRY(shared_library_load("libsqlite3.so.0", functions, COUNT_OF(functions), &file->sqlite));
    TRY(open_database(file, path));
    TRY(check_format(file));
    TRY(prepare(file, "SELECT id, tags FROM changes ORDER BY id DESC", &file->backwards));
    return prepare(file,
                   "SELECT id, tags, key, ts, type, ctype, writer, data, headers"
                   " FROM changes ORDER BY id",
                   &file->rows);
}

/* Searches the `headers` column for PRIVATE_HEADER. The column holds JSON or msgpack, but one
 * substring search covers both, because a header name has the same bytes in either encoding. */
bool checkpoint_file_may_be_private(const char *path)
{
    static const char sql[] =
        "SELECT EXISTS (SELECT 1 FROM changes WHERE instr("
        "CAST(headers AS BLOB), CAST('" PRIVATE_HEADER "' AS BLOB)) "
        "AND NOT instr(headers, '\"" PRIVATE_HEADER "\":\"" PUBLIC_VALUE "\"'))";
    struct checkpoint_file *file;
    int64_t has_mark = 0;
    enum err err = checkpoint_file_open(&file, path, NULL);
    if (err == ERR_NONE)
        err = read_number(file, sql, &has_mark);
    checkpoint_file_close(file);
    return err != ERR_NONE || has_mark != 0;
}

void checkpoint_file_close(struct checkpoint_file *file)
{
    if (file == NULL)
        return;
    if (file->rows != NULL)
        file->sqlite.finalize(file->rows);
    if (file->backwards != NULL)
        file->sqlite.finalize(file->backwards);
    if (file->db != NULL)
        file->sqlite.close_v2(file->db);
    bytes_close(&file->text);
    bytes_close(&file->headers);
    free(file);
}
