#include "storage/state/state_damage.h"

#include "common/log.h"
#include "common/text.h"
#include "storage/file/disk_io.h"
#include "storage/file/file_path.h"
#include "storage/file/small_file.h"
#include "storage/file/store.h"

#include <errno.h>
#include <stdio.h>

enum { PATH_SIZE = 4096 };

static enum err write_note(const char *path, const char *suffix)
{
    char name[PATH_SIZE];
    snprintf(name, sizeof name, "%s%s", path, suffix);
    return small_file_write(name, SPAN_TEXT("damaged"));
}

enum err state_damage_mark(const char *path)
{
    log_error("state_doubted", kv_text("path", path));
    return write_note(path, STATE_DAMAGE_SUFFIX);
}

bool state_damage_is_marked(const char *path)
{
    return file_path_exists(path, STATE_DAMAGE_SUFFIX);
}

enum err state_damage_on_corrupt(const char *path, enum err err)
{
    if (err != ERR_CORRUPT)
        return err;
    TRY(state_damage_mark(path));
    return ERR_IO;
}

enum err state_damage_mark_lost(const char *path, uint64_t index)
{
    log_error("state_cannot_be_made", kv_text("path", path), kv_u64("index", index));
    return write_note(path, STATE_LOST_SUFFIX);
}

bool state_damage_is_lost(const char *path)
{
    return file_path_exists(path, STATE_LOST_SUFFIX);
}

enum err state_damage_set_aside(const char *home)
{
    static const char *const names[] = {"state.db", "state.db-wal"};
    char directory[PATH_SIZE], from[PATH_SIZE], to[PATH_SIZE];
    path_join(directory, sizeof directory, home, "state.damaged");
    if (file_path_exists(home, "/state.db"))
        TRY(generation_remove(directory));
    TRY(small_file_directory(directory));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (rename(path_join(from, sizeof from, home, names[i]),
                   path_join(to, sizeof to, directory, names[i])) != 0 &&
            errno != ENOENT)
            return disk_io_refused(errno, "file_not_renamed", from);
    log_warn("state_set_aside", kv_text("path", directory));
    return store_sync_directory(directory);
}
