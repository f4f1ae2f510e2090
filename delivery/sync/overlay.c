#include "delivery/sync/overlay.h"

#include <limits.h>

enum err overlay_add(struct local_copy *copy, const struct ca_row *row)
{
    struct sqlite_file *database = &copy->database;
    struct span key = SPAN_OF(row->key);
    if (!span_starts_with(key, SPAN_TEXT(copy->options.prefix)) || key.size >= PATH_MAX)
        return failure_set(database->failure, ERR_CONFIG,
                           "the release has a key that does not belong to the prefix '%s'",
                           copy->options.prefix);
    int result = checkpoint_tables_bind_row(copy->overlay, row, &copy->tags, &copy->headers);
    result |= sqlite3_bind_int(copy->overlay, 10, row->removes);
    result |= checkpoint_tables_bind_text(copy->mark_key, 1, key);
    TRY(sqlite_file_check(database, result));
    TRY(sqlite_file_execute(database, copy->overlay));
    return sqlite_file_execute(database, copy->mark_key);
}

enum err overlay_clear(struct local_copy *copy)
{
    copy->all_changed = true;
    return sqlite_file_run(&copy->database, "DELETE FROM overlay");
}
