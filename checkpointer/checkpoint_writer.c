#include "checkpointer/checkpoint_writer.h"

#include "checkpointer/local_file.h"
#include "client/sqlite/checkpoint_tables.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "common/worker.h"
#include "protocol/log/cursor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { VERSION = 1 };

/* The draft database is discarded after a crash, so it needs no journal and no sync. secure_delete
 * keeps the bytes of deleted rows out of its pages. */
static const char settings_sql[] = "PRAGMA page_size = 4096;"
                                   "PRAGMA journal_mode = OFF;"
                                   "PRAGMA synchronous = OFF;"
                                   "PRAGMA locking_mode = EXCLUSIVE;"
                                   "PRAGMA secure_delete = ON;"
                                   "PRAGMA cache_size = -16384;";

/* Deletions stay in the draft until the final file is written, because changes arrive in any order,
 * and a deletion must override an older change of its key that arrives after it. The table
 * `removed` holds the ids of the deletions. */
static const char begin_sql[] = "CREATE TABLE removed (id INTEGER PRIMARY KEY);"
                                "BEGIN";

static const char put_sql[] = "INSERT INTO changes (" CHECKPOINT_COLUMNS ")"
                              " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)";

/* ---- SQLite --------------------------------------------------------------------------------- */

static enum err check(struct checkpoint_writer *file, int result)
{
    if (result == SQLITE_OK || result == SQLITE_ROW || result == SQLITE_DONE)
        return ERR_NONE;
    int code = result & 0xff;
    int number = file->db != NULL ? sqlite3_system_errno(file->db) : 0;
    log_error("sqlite_refused", kv_u64("code", (uint64_t)result),
              kv_text("text", file->db != NULL ? sqlite3_errmsg(file->db) : sqlite3_errstr(result)),
              kv_text("errno", strerror(number)));
    if (code == SQLITE_FULL || number == ENOSPC || number == EDQUOT)
        return ERR_NOSPACE;
    return code == SQLITE_CORRUPT || code == SQLITE_NOTADB ? ERR_CORRUPT : ERR_IO;
}

static enum err run(struct checkpoint_writer *file, const char *sql)
{
    return check(file, sqlite3_exec(file->db, sql, NULL, NULL, NULL));
}

static enum err prepare(struct checkpoint_writer *file, const char *sql, sqlite3_stmt **statement)
{
    return check(file,
                 sqlite3_prepare_v3(file->db, sql, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL));
}

/* Runs a statement that returns no rows, and resets it for reuse. */
static enum err step(struct checkpoint_writer *file, sqlite3_stmt *statement)
{
    enum err err = check(file, sqlite3_step(statement));
    sqlite3_reset(statement);
    return err;
}

static enum err read_number(struct checkpoint_writer *file, const char *sql, uint64_t *number)
{
    sqlite3_stmt *statement = NULL;
    enum err err = prepare(file, sql, &statement);
    if (err == ERR_NONE)
        err = check(file, sqlite3_step(statement));
    *number = err == ERR_NONE ? (uint64_t)sqlite3_column_int64(statement, 0) : 0;
    sqlite3_finalize(statement);
    return err;
}

/* ---- opening -------------------------------------------------------------------------------- */

static enum err check_version(struct checkpoint_writer *file)
{
    uint64_t version;
    TRY(read_number(file, "PRAGMA user_version", &version));
    return version == VERSION ? ERR_NONE : version > VERSION ? ERR_VERSION : ERR_CORRUPT;
}

/* SQLite progress handler that yields the CPU. A node on the same machine runs its threads under
 * SCHED_BATCH, so they do not preempt this process and would otherwise have to wait. On a busy
 * machine each yield forfeits a whole time slice, so a slow yield postpones the next one. */
static int give_way(void *owner)
{
    enum { WAIT_PER_WORK_MAX = 16 };
    struct checkpoint_writer *file = owner;
    uint64_t began_us = clock_now_us();
    if (began_us < file->next_yield_us)
        return 0;
    worker_yield();
    uint64_t now_us = clock_now_us();
    file->next_yield_us = now_us + (now_us - began_us) / WAIT_PER_WORK_MAX;
    return 0;
}

enum err checkpoint_writer_open(struct checkpoint_writer *file, const char *draft, const char *base)
{
    *file = (struct checkpoint_writer){0};
    local_file_remove(draft);
    if (base != NULL)
        TRY(local_file_copy(base, draft, 0600));
    TRY(check(file, sqlite3_open_v2(draft, &file->db,
                                    SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
                                        SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE,
                                    NULL)));
    sqlite3_progress_handler(file->db, 100, give_way, file);
    TRY(run(file, settings_sql));
    TRY(base != NULL ? check_version(file) : run(file, checkpoint_tables_sql));
    TRY(run(file, begin_sql));
    TRY(prepare(file, put_sql, &file->put));
    TRY(prepare(file, "SELECT id FROM changes WHERE key = ?1", &file->find));
    TRY(prepare(file, "DELETE FROM changes WHERE id = ?1", &file->drop));
    return prepare(file, "INSERT OR IGNORE INTO removed VALUES (?1)", &file->note_removed);
}

void checkpoint_writer_close(struct checkpoint_writer *file)
{
    sqlite3_finalize(file->put);
    sqlite3_finalize(file->find);
    sqlite3_finalize(file->drop);
    sqlite3_finalize(file->note_removed);
    sqlite3_close(file->db);
    bytes_close(&file->tags);
    bytes_close(&file->headers);
    *file = (struct checkpoint_writer){0};
}

/* ---- rows ----------------------------------------------------------------------------------- */

static enum err run_with_id(struct checkpoint_writer *file, sqlite3_stmt *statement, uint64_t id)
{
    TRY(check(file, sqlite3_bind_int64(statement, 1, (sqlite3_int64)id)));
    return step(file, statement);
}

/* Sets `*id` to the id of the draft's change for this key, or to 0 if there is none. The id comes
 * from the index, so rows that are about to be replaced need not be read. */
static enum err find_key(struct checkpoint_writer *file, struct ca_bytes key, uint64_t *id)
{
    TRY(check(file, checkpoint_tables_bind_text(file->find, 1, SPAN_OF(key))));
    int result = sqlite3_step(file->find);
    *id = result == SQLITE_ROW ? (uint64_t)sqlite3_column_int64(file->find, 0) : 0;
    enum err err = check(file, result);
    sqlite3_reset(file->find);
    return err;
}

enum err checkpoint_writer_add(struct checkpoint_writer *file, const struct ca_row *row)
{
    uint64_t present;
    if (!row->has_key || row->key.size == 0)
        return ERR_NONE;
    TRY(find_key(file, row->key, &present));
    if (present >= row->id)
        return ERR_NONE;
    if (present != 0)
        TRY(run_with_id(file, file->drop, present));
    TRY(check(file, checkpoint_tables_bind_row(file->put, row, &file->tags, &file->headers)));
    TRY(step(file, file->put));
    return row->removes ? run_with_id(file, file->note_removed, row->id) : ERR_NONE;
}

/* ---- writing -------------------------------------------------------------------------------- */

/* Removes the rows that represent key deletions from the draft. The rows are removed one by one, so
 * that memory use does not depend on their number. */
static enum err drop_removed(struct checkpoint_writer *file)
{
    sqlite3_stmt *each = NULL;
    int result = SQLITE_ROW;
    enum err err = prepare(file, "SELECT id FROM removed", &each);
    while (err == ERR_NONE && result == SQLITE_ROW) {
        result = sqlite3_step(each);
        err = check(file, result);
        if (result == SQLITE_ROW && err == ERR_NONE)
            err = run_with_id(file, file->drop, (uint64_t)sqlite3_column_int64(each, 0));
    }
    sqlite3_finalize(each);
    return err == ERR_NONE ? run(file, "DROP TABLE removed") : err;
}

static enum err put_about(struct checkpoint_writer *file, const char *name, const char *text,
                          uint64_t number)
{
    sqlite3_stmt *put = NULL;
    TRY(prepare(file, "INSERT INTO about VALUES (?1, ?2)", &put));
    int result = sqlite3_bind_text(put, 1, name, -1, SQLITE_STATIC);
    result |= text != NULL ? sqlite3_bind_text(put, 2, text, -1, SQLITE_STATIC)
                           : sqlite3_bind_int64(put, 2, (sqlite3_int64)number);
    enum err err = check(file, result);
    if (err == ERR_NONE)
        err = step(file, put);
    sqlite3_finalize(put);
    return err;
}

static enum err fill_about(struct checkpoint_writer *file, const struct checkpoint_about *about)
{
    char cluster[2 * sizeof about->cluster + 1], history[24], hash[2 * HASH_SIZE + 1];
    char text[CURSOR_TEXT_MAX];
    struct cursor cursor = {.history = about->history, .id = about->id};
    memcpy(cursor.cluster, about->cluster, sizeof cursor.cluster);
    memcpy(cursor.hash, about->hash, sizeof cursor.hash);
    cursor_print(&cursor, text);
    hex_encode(about->cluster, sizeof about->cluster, cluster);
    hex_encode(about->hash, sizeof about->hash, hash);
    snprintf(history, sizeof history, "%016llx", (unsigned long long)about->history);
    TRY(run(file, "DELETE FROM about"));
    TRY(put_about(file, "cluster", cluster, 0));
    TRY(put_about(file, "history", history, 0));
    TRY(put_about(file, "scope", about->scope, 0));
    TRY(put_about(file, "id", NULL, about->id));
    TRY(put_about(file, "ts", NULL, about->ts));
    TRY(put_about(file, "hash", hash, 0));
    TRY(put_about(file, "cursor", text, 0));
    return put_about(file, "rows", NULL, about->rows);
}

/* Writes a copy of the draft with densely packed pages in key order, so that the layout does not
 * depend on how the draft was built. */
static enum err write_packed(struct checkpoint_writer *file, const char *path)
{
    sqlite3_stmt *vacuum = NULL;
    unlink(path);
    enum err err = prepare(file, "VACUUM INTO ?1", &vacuum);
    if (err == ERR_NONE)
        err = check(file, sqlite3_bind_text(vacuum, 1, path, -1, SQLITE_STATIC));
    if (err == ERR_NONE)
        err = check(file, sqlite3_step(vacuum));
    sqlite3_finalize(vacuum);
    return err;
}

/* Overwrites the change counters and the SQLite version in the file header with constants, and then
 * syncs the file. Readers ignore these values, but checkpoints with the same content must be
 * byte-identical. */
static enum err finish_header(const char *path)
{
    /* The bytes in `sqlite` encode the SQLite version 3.40.1. */
    static const uint8_t one[4] = {0, 0, 0, 1}, sqlite[4] = {0, 0x2e, 0x63, 0x01};
    static const struct {
        off_t at;
        const uint8_t *value;
    } fields[] = {{24, one}, {40, one}, {92, one}, {96, sqlite}};
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool fine = fd >= 0;
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        fine = fine && pwrite(fd, fields[i].value, 4, fields[i].at) == 4;
    enum err err = fine ? ERR_NONE : local_file_failed(path);
    if (fd >= 0)
        close(fd);
    return err == ERR_NONE ? local_file_sync(path) : err;
}

enum err checkpoint_writer_write(struct checkpoint_writer *file, struct checkpoint_about *about,
                                 const char *path)
{
    TRY(drop_removed(file));
    TRY(read_number(file, "SELECT count(*) FROM changes", &about->rows));
    TRY(fill_about(file, about));
    TRY(run(file, "COMMIT"));
    enum err err = write_packed(file, path);
    checkpoint_writer_close(file);
    return err == ERR_NONE ? finish_header(path) : err;
}
