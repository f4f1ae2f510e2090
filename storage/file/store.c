#include "storage/file/store.h"

#include "common/clock.h"
#include "common/log.h"
#include "storage/file/file_path.h"
#include "storage/file/joined_io.h"
#include "storage/file/pragma.h"
#include "storage/file/scratch_io.h"
#include "storage/file/store_error.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

enum {
    HEAP_BYTES_MAX = 512 << 20,
    VALUE_BYTES_MAX = 32 << 20,
    SQL_BYTES_MAX = 16 << 10,
    READER_CACHE_KIB = 2048,
    SEALED_CACHE_KIB = 64, /* small: there are many sealed files, and the kernel caches them too */
    READER_BUSY_MS = 1000,
    PATH_BYTES_MAX = 4096,
};

enum err store_check(struct store *store, int result)
{
    enum err err = store_error_of(store->db, result);
    if (store_error_is_logged(err, clock_now_ms()))
        log_error("sqlite_refused", kv_text("file", store->path), kv_u64("code", (uint64_t)result),
                  kv_text("text", store->db ? sqlite3_errmsg(store->db) : sqlite3_errstr(result)),
                  kv_u64("errno", store->db ? (uint64_t)sqlite3_system_errno(store->db) : 0));
    return err;
}

/* ---- opening ------------------------------------------------------------------------------- */

static void limit_heap(void)
{
    sqlite3_hard_heap_limit64(HEAP_BYTES_MAX);
}

static enum err configure(struct store *store)
{
    static const struct {
        int what, value;
    } settings[] = {
        {SQLITE_DBCONFIG_DEFENSIVE, 1},
        {SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0},
        {SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0},
        {SQLITE_DBCONFIG_DQS_DML, 0},
        {SQLITE_DBCONFIG_DQS_DDL, 0},
    };
    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        int now = -1;
        TRY(store_check(store,
                        sqlite3_db_config(store->db, settings[i].what, settings[i].value, &now)));
        if (now != settings[i].value)
            return ERR_IO;
    }
    sqlite3_limit(store->db, SQLITE_LIMIT_ATTACHED, 0);
    sqlite3_limit(store->db, SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX);
    sqlite3_limit(store->db, SQLITE_LIMIT_SQL_LENGTH, SQL_BYTES_MAX);
    return ERR_NONE;
}

/* Opens `name`, the path or a URI of it. `vfs`: how SQLite calls the system; NULL: as usual. */
static enum err open_file(struct store *store, const char *name, const char *path, int flags,
                          const char *vfs, const struct schema *schema)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    assert(store->db == NULL);
    pthread_once(&once, limit_heap);
    store->schema = schema;
    store->path = string_copy(path);
    TRY(store_check(store, sqlite3_open_v2(name, &store->db,
                                           flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE |
                                               SQLITE_OPEN_EXRESCODE,
                                           vfs)));
    return configure(store);
}

static void parent_of(const char *path, char directory[PATH_BYTES_MAX])
{
    snprintf(directory, PATH_BYTES_MAX, "%s", path);
    char *slash = strrchr(directory, '/');
    if (slash == NULL)
        snprintf(directory, PATH_BYTES_MAX, ".");
    else
        slash[slash == directory ? 1 : 0] = '\0';
}

static void persist_wal(struct store *store, int yes)
{
    (void)sqlite3_file_control(store->db, "main", SQLITE_FCNTL_PERSIST_WAL, &yes);
}

static enum err prepare_transactions(struct store *store)
{
    TRY(store_prepare(store, "BEGIN IMMEDIATE", &store->begin));
    return store_prepare(store, "COMMIT", &store->commit);
}

/* The path as a URI; characters that would end it are escaped. */
static enum err sealed_name(const char *path, char name[PATH_BYTES_MAX])
{
    size_t at = (size_t)snprintf(name, PATH_BYTES_MAX, "file:");
    for (; *path != '\0' && at + 16 < PATH_BYTES_MAX; path++) {
        bool plain = *path != '%' && *path != '?' && *path != '#';
        at += (size_t)snprintf(name + at, PATH_BYTES_MAX - at, plain ? "%c" : "%%%02x",
                               (unsigned char)*path);
    }
    snprintf(name + at, PATH_BYTES_MAX - at, "?immutable=1");
    return *path == '\0' ? ERR_NONE : ERR_CONFIG;
}

static enum err finish_reader(struct store *store, int64_t cache_kib)
{
    TRY(store_check(store, sqlite3_busy_timeout(store->db, READER_BUSY_MS)));
    TRY(store_check(store,
                    sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL)));
    TRY(pragma_set_common(store->db));
    TRY(pragma_set_reader(store->db, cache_kib));
    return schema_check(store->db, store->schema);
}

/* Readers share the -shm with the writer, and SQLite creates it for the first of them. */
static bool may_share(const char *path)
{
    char directory[PATH_BYTES_MAX];
    parent_of(path, directory);
    return file_path_exists(path, "-shm") || access(directory, W_OK) == 0;
}

/* Nobody writes to a disk that is read-only. In exclusive mode SQLite needs no -shm
 * (https://www.sqlite.org/wal.html#noshm), but a lock that only a writer can get: hence a VFS
 * without locks. */
static enum err open_alone(struct store *store, const char *path, const struct schema *schema)
{
    if (!file_path_exists(path, "-wal"))
        return store_open_sealed(store, path, schema);
    TRY(open_file(store, path, path, SQLITE_OPEN_READONLY, "unix-none", schema));
    TRY(pragma_set_exclusive(store->db));
    return finish_reader(store, READER_CACHE_KIB);
}

/* After a failed sync, Linux treats the lost pages as written, whatever the cause was. SQLite does
 * not copy them again if an earlier, partial checkpoint wrote them, so the next checkpoint would
 * discard their only copy. The WAL must stay as it is until the file is opened again. */
static enum err checkpoint(struct store *store, int mode)
{
    int frames = -1, moved = -1;
    assert(store->writes);
    if (store->checkpoint_failed)
        return ERR_IO;
    int result = sqlite3_wal_checkpoint_v2(store->db, "main", mode, &frames, &moved);
    if ((result & 0xff) == SQLITE_BUSY || (result == SQLITE_OK && frames != moved))
        return ERR_BUSY;
    enum err err = store_check(store, result);
    if (err != ERR_IO && result != SQLITE_IOERR_FSYNC)
        return err;
    log_error("wal_checkpoint_failed", kv_text("file", store->path));
    store->checkpoint_failed = true;
    (void)sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    return ERR_IO;
}

/* In place of a passive checkpoint, which copies only what no reader may need:
 * beside readers that follow each other without a pause, the WAL would never begin anew. A busy
 * handler would not do, as it waits for a lock that the next reader takes again. */
static enum err restart_wal(struct store *store)
{
    for (uint32_t waited_ms = 0; waited_ms < store->schema->readers_wait_ms; waited_ms++) {
        enum err err = checkpoint(store, SQLITE_CHECKPOINT_RESTART);
        if (err != ERR_BUSY)
            return err;
        usleep(1000);
    }
    return ERR_BUSY;
}

/* The WAL grows to the same number of bytes, whatever the page size of the file is. */
static int on_commit(void *owner, sqlite3 *db, const char *name, int frames)
{
    struct store *store = owner;
    uint64_t bytes_max = (uint64_t)store->schema->checkpoint_pages * store->schema->page_size;
    store->wal_bytes = (uint64_t)frames * store->page_size;
    if (bytes_max == 0 || store->wal_bytes < bytes_max)
        return SQLITE_OK;
    enum err err;
    if (store->schema->readers_wait_ms > 0)
        err = restart_wal(store);
    else
        err = store_checkpoint_early(store, bytes_max);
    return err == ERR_IO ? SQLITE_IOERR_FSYNC : SQLITE_OK; /* the result of the COMMIT */
}

static enum err commit(struct store *store, int *result)
{
    *result = sqlite3_step(store->commit);
    enum err err = store_error_of(store->db, *result);
    if (store_error_is_logged(err, clock_now_ms()))
        log_error("commit_failed", kv_text("file", store->path), kv_u64("code", (uint64_t)*result),
                  kv_text("text", sqlite3_errmsg(store->db)));
    sqlite3_reset(store->commit);
    return err;
}

/* Frames of a transaction that found no room are behind the end of the WAL. After a power failure
 * they would look like damage (wal_scan.h). */
static enum err remove_torn_end(struct store *store)
{
    enum err err = store_empty_wal(store);
    store->has_torn_wal = err != ERR_NONE;
    return err == ERR_BUSY ? ERR_NOSPACE : err; /* the caller tries again */
}

/* ---- public, in header order ---------------------------------------------------------------- */

enum err store_open(struct store *store, const char *path, const struct schema *schema)
{
    TRY(open_file(store, path, path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, joined_io_vfs(),
                  schema));
    store->writes = true;
    persist_wal(store, 1);
    TRY(pragma_set_common(store->db));
    TRY(schema_admit(store->db, schema));
    TRY(pragma_set_writer(store->db, schema));
    TRY(pragma_page_size(store->db, &store->page_size));
    (void)sqlite3_wal_hook(store->db, on_commit, store);
    TRY(schema_migrate(store->db, schema));
    TRY(prepare_transactions(store));
    return store_sync_parent(path);
}

enum err store_open_reader(struct store *store, const char *path, const struct schema *schema)
{
    if (!may_share(path))
        return open_alone(store, path, schema);
    TRY(open_file(store, path, path, SQLITE_OPEN_READONLY, NULL, schema));
    return finish_reader(store, READER_CACHE_KIB);
}

enum err store_open_sealed(struct store *store, const char *path, const struct schema *schema)
{
    char name[PATH_BYTES_MAX];
    TRY(sealed_name(path, name));
    TRY(open_file(store, name, path, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, NULL, schema));
    return finish_reader(store, SEALED_CACHE_KIB);
}

enum err store_open_blank(struct store *store, const char *path)
{
    TRY(open_file(store, path, path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, NULL, NULL));
    return store_run(store, "PRAGMA synchronous = OFF");
}

enum err store_open_scratch(struct store *store, const char *path)
{
    static_assert(SCRATCH_PAGE_BYTES == 4096, "the SQL below names the size");
    TRY(open_file(store, path, path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, scratch_io_vfs(),
                  NULL));
    return store_run(store, "PRAGMA page_size = 4096; PRAGMA journal_mode = MEMORY;"
                            "PRAGMA temp_store = MEMORY; PRAGMA cache_size = -16384; BEGIN");
}

void store_close(struct store *store)
{
    if (store->writes && store->db && !sqlite3_get_autocommit(store->db))
        store_rollback(store);
    sqlite3_finalize(store->begin);
    sqlite3_finalize(store->commit);
    int result = sqlite3_close(store->db);
    assert(result != SQLITE_BUSY);
    bytes_free(store->path);
    *store = (struct store){0};
}

enum err store_prepare(struct store *store, const char *sql, sqlite3_stmt **statement)
{
    return store_check(
        store, sqlite3_prepare_v3(store->db, sql, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL));
}

enum err store_begin(struct store *store)
{
    assert(store->writes);
    if (store->checkpoint_failed)
        return ERR_IO;
    assert(!store->outcome_unknown);
    if (store->has_torn_wal)
        TRY(remove_torn_end(store));
    return store_step(store, store->begin, NULL);
}

enum err store_commit(struct store *store)
{
    int result;
    enum err err = commit(store, &result);
    if (err == ERR_NONE)
        return ERR_NONE;
    /* The commit is the last frame of a transaction: if a frame found no room, there is none, and
     * SQLite has rolled back. */
    bool is_unwritten =
        err == ERR_NOSPACE && (result == SQLITE_FULL || result == SQLITE_IOERR_WRITE);
    store->has_torn_wal = is_unwritten && store->schema->sync == SCHEMA_FULL;
    store->outcome_unknown = !is_unwritten;
    return is_unwritten ? ERR_NOSPACE : ERR_IO;
}

enum err store_commit_draft(struct store *store)
{
    int result;
    enum err err = commit(store, &result);
    store->outcome_unknown = err != ERR_NONE;
    return err;
}

void store_rollback(struct store *store)
{
    if (sqlite3_get_autocommit(store->db))
        return; /* SQLite rolled back by itself */
    if (sqlite3_exec(store->db, "ROLLBACK", NULL, NULL, NULL) != SQLITE_OK)
        store->outcome_unknown = true;
}

enum err store_step(struct store *store, sqlite3_stmt *statement, bool *row)
{
    int result = sqlite3_step(statement);
    if (row)
        *row = result == SQLITE_ROW;
    if (result == SQLITE_ROW) {
        assert(row != NULL);
        return ERR_NONE;
    }
    enum err err = store_check(store, result);
    sqlite3_reset(statement);
    return err;
}

enum err store_run(struct store *store, const char *sql)
{
    return store_check(store, sqlite3_exec(store->db, sql, NULL, NULL, NULL));
}

enum err store_read_number(struct store *store, const char *sql, uint64_t *number)
{
    SCOPED_STATEMENT *read = NULL;
    bool found;
    TRY(store_prepare(store, sql, &read));
    TRY(store_step(store, read, &found));
    *number = found ? (uint64_t)sqlite3_column_int64(read, 0) : 0;
    return ERR_NONE;
}

enum err store_has_table(struct store *store, const char *name, bool *found)
{
    SCOPED_STATEMENT *find = NULL;
    TRY(store_prepare(store, "SELECT 1 FROM sqlite_schema WHERE name = ?1", &find));
    TRY(store_check(store, sqlite3_bind_text(find, 1, name, -1, SQLITE_STATIC)));
    return store_step(store, find, found);
}

enum err store_set_spill(struct store *store, int64_t cache_kib)
{
    assert(store->schema->no_wal || store->schema->sync != SCHEMA_FULL);
    TRY(pragma_set_cache(store->db, cache_kib > 0 ? cache_kib : store->schema->cache_kib));
    return pragma_set_spill(store->db, cache_kib > 0);
}

enum err store_checkpoint_early(struct store *store, uint64_t bytes)
{
    if (store->wal_bytes < bytes)
        return ERR_NONE;
    store->wal_bytes = 0;
    return checkpoint(store, SQLITE_CHECKPOINT_PASSIVE) == ERR_IO ? ERR_IO : ERR_NONE;
}

enum err store_checkpoint(struct store *store)
{
    return checkpoint(store, SQLITE_CHECKPOINT_FULL);
}

enum err store_empty_wal(struct store *store)
{
    return checkpoint(store, SQLITE_CHECKPOINT_TRUNCATE);
}

/* The first commit after the checkpoint gives the WAL a new header, and syncs that. */
enum err store_shorten_wal(struct store *store)
{
    char sql[96];
    uint64_t version;
    TRY(restart_wal(store));
    TRY(store_read_number(store, "PRAGMA user_version", &version));
    snprintf(sql, sizeof sql, "PRAGMA journal_size_limit = 0; PRAGMA user_version = %d",
             (int)version);
    enum err err = store_run(store, sql);
    TRY(store_run(store, "PRAGMA journal_size_limit = -1"));
    return err;
}

void store_keep_wal(struct store *store)
{
    (void)sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
}

enum err store_seal(struct store *store)
{
    char mode[16], path[PATH_BYTES_MAX];
    assert(store->writes);
    snprintf(path, sizeof path, "%s", store->path);
    enum err err = store_checkpoint(store);
    if (err != ERR_NONE)
        return err;
    persist_wal(store, 0);
    err = pragma_query(store->db, "PRAGMA journal_mode = DELETE", mode, sizeof mode);
    if (err != ERR_NONE || strcmp(mode, "delete") != 0) {
        persist_wal(store, 1);
        return err == ERR_NONE || err == ERR_LOCKED ? ERR_BUSY : err;
    }
    store_close(store);
    return store_sync_parent(path);
}

enum err store_sync_directory(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int failed = fd < 0 || fsync(fd) != 0;
    if (failed)
        log_error("directory_not_synced", kv_text("directory", directory),
                  kv_text("text", strerror(errno)));
    if (fd >= 0)
        close(fd);
    return failed ? ERR_IO : ERR_NONE;
}

enum err store_sync_parent(const char *path)
{
    char directory[PATH_BYTES_MAX];
    parent_of(path, directory);
    return store_sync_directory(directory);
}
