#include "storage/file/store_error.h"

#include "storage/file/disk_io.h"

#include <errno.h>
#include <stdatomic.h>
#include <stddef.h>

static int last_errno(sqlite3_file *file)
{
    int number = 0;
    /* A journal in memory has no xFileControl. */
    if (file != NULL && file->pMethods != NULL && file->pMethods->xFileControl != NULL)
        (void)file->pMethods->xFileControl(file, SQLITE_FCNTL_LAST_ERRNO, &number);
    return number;
}

static sqlite3_file *file_of(sqlite3 *db, int which)
{
    sqlite3_file *file = NULL;
    (void)sqlite3_file_control(db, "main", which, &file);
    return file;
}

/* SQLite reports a read that failed with EIO as a corrupt file. The errno of the database file and
 * of its WAL tells the difference. */
static bool read_was_refused(sqlite3 *db)
{
    return db != NULL && (last_errno(file_of(db, SQLITE_FCNTL_FILE_POINTER)) == EIO ||
                          last_errno(file_of(db, SQLITE_FCNTL_JOURNAL_POINTER)) == EIO);
}

static bool is_full(int cause)
{
    return cause == ENOSPC || cause == EDQUOT;
}

/* A full disk is SQLITE_FULL only where SQLite wrote to the database or its WAL. For a quota, a new
 * file and the -shm it is another error, and errno says more. That of a file is kept from its last
 * error on: any other one counts more than a full disk. */
static enum err disk_error_of(sqlite3 *db)
{
    if (db == NULL)
        return ERR_IO;
    const int causes[] = {last_errno(file_of(db, SQLITE_FCNTL_FILE_POINTER)),
                          last_errno(file_of(db, SQLITE_FCNTL_JOURNAL_POINTER)),
                          sqlite3_system_errno(db)};
    int cause = 0;
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (causes[i] != 0 && (cause == 0 || is_full(cause)))
            cause = causes[i];
    return disk_io_error(cause);
}

enum err store_error_of(sqlite3 *db, int result)
{
    switch (result & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
        return ERR_NONE;
    case SQLITE_FULL:
        return ERR_NOSPACE;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return ERR_LOCKED;
    case SQLITE_INTERRUPT:
        return ERR_TIMEOUT;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return read_was_refused(db) ? ERR_IO : ERR_CORRUPT;
    case SQLITE_CONSTRAINT:
        return ERR_CORRUPT;
    case SQLITE_NOMEM:
        return ERR_NOMEM;
    case SQLITE_TOOBIG:
        return ERR_LIMIT;
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN:
        return disk_error_of(db);
    default:
        return ERR_IO;
    }
}

enum { FULL_LOG_MS = 60000 };

bool store_error_is_logged(enum err err, uint64_t now_ms)
{
    static _Atomic uint64_t next_ms;
    if (err != ERR_NOSPACE)
        return err != ERR_NONE;
    uint64_t due_ms = atomic_load(&next_ms);
    return now_ms >= due_ms &&
           atomic_compare_exchange_strong(&next_ms, &due_ms, now_ms + FULL_LOG_MS);
}
