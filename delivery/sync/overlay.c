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

static enum err add_rows(struct local_copy *copy, const char *sql, int sign,
                         struct state_digests *digests)
{
    sqlite3_stmt *rows;
    TRY(sqlite_file_prepare(&copy->database, sql, &rows));
    enum err err = local_copy_digest(copy, rows, sign, digests);
    sqlite3_finalize(rows);
    return err;
}

enum err overlay_digest(struct local_copy *copy, struct state_digest *digest)
{
    struct state_digests digests = copy->digests;
    TRY(add_rows(copy,
                 "SELECT id, " LOCAL_COPY_DIGEST_COLUMNS
                 " FROM changes WHERE key IN (SELECT key FROM overlay)",
                 -1, &digests));
    TRY(add_rows(copy, "SELECT 0, " LOCAL_COPY_DIGEST_COLUMNS " FROM overlay WHERE NOT removes", 1,
                 &digests));
    *digest = digests.secret;
    return ERR_NONE;
}

enum err overlay_clear(struct local_copy *copy)
{
    copy->all_changed = true;
    return sqlite_file_run(&copy->database, "DELETE FROM overlay");
}
