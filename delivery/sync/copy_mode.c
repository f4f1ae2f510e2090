#include "delivery/sync/copy_mode.h"

#include "delivery/sync/old_values.h"
#include "delivery/sync/private_group.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

/* Sets the mode of the file, if it exists. chmod fails if the file belongs to an application that
 * runs as another user. That failure counts as an error only if `mode` is meant to keep other users
 * from reading the file. */
static bool set_mode(const char *path, mode_t mode)
{
    struct stat info;
    if (lstat(path, &info) != 0)
        return errno == ENOENT;
    return !S_ISREG(info.st_mode) || (info.st_mode & ALLPERMS) == mode || chmod(path, mode) == 0 ||
           errno == ENOENT || (errno == EPERM && (mode & S_IROTH) != 0);
}

static bool set_private_mode(const char *path, mode_t mode)
{
    struct stat info;
    if (lstat(path, &info) == 0 && (info.st_mode & ALLPERMS) == private_group_mode(mode) &&
        private_group_owns(&info))
        return true;
    return set_mode(path, mode & S_IRWXU) && (private_group_share(path) || errno == ENOENT);
}

/* Applies `set` to the database and its auxiliary files. The database comes first, because SQLite
 * copies the database's mode when it creates an auxiliary file. */
static enum err set_modes(struct sqlite_file *database, bool (*set)(const char *path, mode_t mode),
                          mode_t mode)
{
    static const char *const suffixes[] = {"", "-journal", "-wal", "-shm"};
    for (size_t i = 0; i < COUNT_OF(suffixes); i++) {
        char path[PATH_MAX + 16];
        snprintf(path, sizeof path, "%s%s", sqlite3_db_filename(database->db, "main"), suffixes[i]);
        if (!set(path, mode))
            return failure_set_errno(database->failure, "set the mode of", path);
    }
    return ERR_NONE;
}

static bool has_only_owner(const struct sqlite_file *database)
{
    struct stat info;
    return lstat(sqlite3_db_filename(database->db, "main"), &info) != 0 ||
           (private_group_public_mode(&info) & (S_IRWXG | S_IRWXO)) == 0;
}

enum err copy_mode_set(struct sqlite_file *database, mode_t mode)
{
    return set_modes(database, set_mode, mode);
}

enum err copy_mode_restrict(struct sqlite_file *database, mode_t mode)
{
    return set_modes(database, set_private_mode, mode);
}

enum err copy_mode_update(struct sqlite_file *database, mode_t mode, bool *is_restricted)
{
    uint64_t has_private;
    TRY(sqlite_file_number(database, DATABASE_HAS_PRIVATE("changes"), &has_private));
    bool widens = has_private == 0 && (mode & ~(mode_t)S_IRWXU) != 0 && has_only_owner(database);
    *is_restricted = has_private != 0 || (widens && old_values_erase(database) != ERR_NONE);
    return *is_restricted ? copy_mode_restrict(database, mode) : copy_mode_set(database, mode);
}
