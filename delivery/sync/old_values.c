#include "delivery/sync/old_values.h"

#include "common/file.h"
#include "common/text.h"
#include "protocol/log/cursor.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { SMALL_BYTES_MAX = 16000000 };

static const char record_name[] = "erased";
static const char rewrite_sql[] =
    "VACUUM main;"
    "REPLACE INTO about SELECT 'secure_delete', value FROM about WHERE name = 'cursor'";

/* Fails if the free disk space is less than twice the size of the file. This keeps a VACUUM that
 * would run out of space from filling the disk for other programs. */
static enum err check_room(const struct sqlite_file *database)
{
    const char *path = sqlite3_db_filename(database->db, "main");
    struct stat file;
    struct statvfs disk;
    if (stat(path, &file) != 0 || statvfs(path, &disk) != 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize / 2 >= (uint64_t)file.st_size)
        return ERR_NONE;
    return failure_set(database->failure, ERR_IO,
                       "the disk needs free space of twice the size of %s", path);
}

bool old_values_is_small(const struct sqlite_file *database)
{
    struct sqlite_file borrowed = *database;
    uint64_t used;
    return sqlite_file_number(&borrowed,
                              "SELECT (page_count - freelist_count) * page_size FROM "
                              "pragma_page_count, pragma_freelist_count, pragma_page_size",
                              &used) != ERR_NONE ||
           used <= SMALL_BYTES_MAX;
}

enum err old_values_empty_wal(const struct sqlite_file *database)
{
    struct sqlite_file borrowed = *database; /* an error must not set the caller's `has_failed` */
    uint64_t is_busy;
    TRY(sqlite_file_number(&borrowed, "PRAGMA main.wal_checkpoint(TRUNCATE)", &is_busy));
    return sqlite_file_check(&borrowed, is_busy != 0 ? SQLITE_BUSY : SQLITE_OK);
}

enum err old_values_erase(const struct sqlite_file *database)
{
    struct sqlite_file borrowed = *database;
    /* Truncate the WAL first, and give up if a reader prevents that. Otherwise each attempt would
     * add another VACUUM to a WAL that cannot be truncated. */
    TRY(old_values_empty_wal(database));
    TRY(check_room(database));
    TRY(sqlite_file_run(&borrowed, rewrite_sql));
    return old_values_empty_wal(database);
}

void old_values_write_record(const struct state_dir *state, const char *cursor)
{
    char path[PATH_MAX];
    int fd = open(path_join(path, sizeof path, state->path, record_name),
                  O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return;
    (void)file_write_all(fd, SPAN_TEXT(cursor));
    close(fd);
}

bool old_values_take_record(const struct state_dir *state, const char *cursor)
{
    char path[PATH_MAX], text[CURSOR_TEXT_MAX];
    int fd = open(path_join(path, sizeof path, state->path, record_name), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t size = read(fd, text, sizeof text);
    close(fd);
    return unlink(path) == 0 && size > 0 && span_is(SPAN(text, (size_t)size), cursor);
}
