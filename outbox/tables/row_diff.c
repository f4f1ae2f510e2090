#include "outbox/tables/row_diff.h"

#include <sqlite3.h>

static const char create[] =
    "PRAGMA journal_mode = OFF; PRAGMA temp_store = FILE; PRAGMA cache_size = -8192; BEGIN; "
    "CREATE TABLE sightings (source, owner, key, tags, digest, size); "
    "CREATE TABLE differences (owner, kind, place, key, old_tags, size, "
    "PRIMARY KEY (owner, kind, place)) WITHOUT ROWID";
static const char insert[] = "INSERT INTO sightings VALUES (?, ?, ?, ?, ?, ?)";
static const char select_kind[] = "SELECT key, old_tags, size FROM differences "
                                  "WHERE owner = ? AND kind = ? ORDER BY place";

/* The numbers are those of enum sighting_source and enum difference_kind. */
static const char find[] =
    "INSERT INTO differences SELECT owner, CASE WHEN tag IS NULL THEN 2 WHEN tag <> log_tags THEN "
    "1 "
    "WHEN is_unfit THEN 3 WHEN log_tags IS NULL THEN 0 ELSE 1 END, "
    "place, key, nullif(log_tags, tag), size FROM ("
    "SELECT owner, key, max(rowid) AS place, max(size) AS size, min(digest) = '' AS is_unfit, "
    "max(iif(source = 0, tags, NULL)) AS log_tags, max(iif(source = 1, tags, NULL)) AS tag "
    "FROM sightings GROUP BY key "
    "HAVING max(source) < 2 AND (log_tags IS NOT tag OR min(digest) <> max(digest))) "
    "ORDER BY 1, 2, 3";

static int check(struct row_diff *differences, int code)
{
    if (code != SQLITE_OK && code != SQLITE_ROW && code != SQLITE_DONE &&
        differences->error == NULL)
        differences->error = sqlite3_errstr(code);
    return code;
}

static void bind_text(sqlite3_stmt *statement, int number, struct span text)
{
    sqlite3_bind_text(statement, number, text.size > 0 ? (const char *)text.data : "",
                      (int)text.size, SQLITE_STATIC);
}

void row_diff_open(struct row_diff *differences)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    check(differences, sqlite3_open_v2("", &differences->file, flags, NULL));
    sqlite3 *file = differences->file;
    check(differences, sqlite3_exec(file, create, NULL, NULL, NULL));
    check(differences, sqlite3_prepare_v2(file, insert, -1, &differences->insert, NULL));
    check(differences, sqlite3_prepare_v2(file, select_kind, -1, &differences->select, NULL));
}

void row_diff_close(struct row_diff *differences)
{
    sqlite3_finalize(differences->insert);
    sqlite3_finalize(differences->select);
    sqlite3_close(differences->file);
    *differences = (struct row_diff){0};
}

void row_diff_add(struct row_diff *differences, const struct sighting *sighting)
{
    sqlite3_stmt *statement = differences->insert;
    if (differences->error != NULL)
        return;
    sqlite3_bind_int(statement, 1, (int)sighting->source);
    sqlite3_bind_int64(statement, 2, sighting->table);
    bind_text(statement, 3, sighting->key);
    bind_text(statement, 4, sighting->tags);
    sqlite3_bind_text(statement, 5, sighting->digest, -1, SQLITE_STATIC);
    sqlite3_bind_int64(statement, 6, (int64_t)sighting->size);
    check(differences, sqlite3_step(statement));
    sqlite3_reset(statement);
}

void row_diff_find(struct row_diff *differences)
{
    if (differences->error == NULL)
        check(differences, sqlite3_exec(differences->file, find, NULL, NULL, NULL));
}

void row_diff_select(struct row_diff *differences, uint32_t table, enum difference_kind kind)
{
    sqlite3_reset(differences->select);
    sqlite3_bind_int64(differences->select, 1, table);
    sqlite3_bind_int(differences->select, 2, (int)kind);
}

bool row_diff_next(struct row_diff *differences, struct difference *difference)
{
    sqlite3_stmt *statement = differences->select;
    if (differences->error != NULL || check(differences, sqlite3_step(statement)) != SQLITE_ROW)
        return false;
    *difference = (struct difference){.key = (const char *)sqlite3_column_text(statement, 0),
                                      .old_tags = (const char *)sqlite3_column_text(statement, 1),
                                      .size = (uint64_t)sqlite3_column_int64(statement, 2)};
    return true;
}
