#include "outbox/tables/row_diff.h"

#include "common/clock.h"
#include "common/temporary_file.h"

#include <errno.h>
#include <sqlite3.h>
#include <unistd.h>

enum { GROUPS = 1 << 18 };

/* In the file of sightings, this is followed by the key, the tags and the digest. */
struct record {
    uint32_t source, table, group, key_size, tags_size, digest_size;
    uint64_t size;
};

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

static bool check_file(struct row_diff *differences, bool has_succeeded)
{
    if (!has_succeeded && differences->error == NULL)
        differences->error = strerrordesc_np(errno);
    return differences->error == NULL;
}

static void bind_text(sqlite3_stmt *statement, int number, struct span text)
{
    sqlite3_bind_text(statement, number, text.size > 0 ? (const char *)text.data : "",
                      (int)text.size, SQLITE_STATIC);
}

void row_diff_open(struct row_diff *differences)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    SCOPED(temporary_file) sightings = {.fd = -1};
    if (check_file(differences, temporary_file_open(&sightings) == ERR_NONE &&
                                    (differences->sightings = fdopen(sightings.fd, "w+")) != NULL))
        sightings.fd = -1;
    differences->sums = bytes_zeroed(GROUPS, sizeof *differences->sums);
    random_fill(differences->hash_key, sizeof differences->hash_key);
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
    if (differences->sightings != NULL)
        (void)fclose(differences->sightings);
    bytes_free(differences->sums);
    bytes_close(&differences->texts);
    *differences = (struct row_diff){0};
}

void row_diff_add(struct row_diff *differences, const struct sighting *sighting)
{
    struct bytes *texts = &differences->texts;
    const struct record record = {.source = sighting->source,
                                  .table = sighting->table,
                                  .group = hash_crc32c(0, sighting->key) % GROUPS,
                                  .key_size = (uint32_t)sighting->key.size,
                                  .tags_size = (uint32_t)sighting->tags.size,
                                  .digest_size = (uint32_t)sighting->digest.size,
                                  .size = sighting->size};
    bytes_assign(texts, sighting->key);
    bytes_append_span(texts, sighting->tags);
    bytes_append_span(texts, sighting->digest);
    uint64_t hash = hash_keyed(differences->hash_key, bytes_span(texts));
    if (sighting->source != SIGHTING_OF_WRITE)
        differences->sums[record.group] += sighting->source == SIGHTING_IN_LOG ? hash : -hash;
    if (differences->error == NULL)
        check_file(differences,
                   fwrite(&record, sizeof record, 1, differences->sightings) == 1 &&
                       fwrite(texts->data, 1, texts->size, differences->sightings) == texts->size);
}

static void insert_record(struct row_diff *differences, const struct record *record,
                          const uint8_t *texts)
{
    sqlite3_stmt *statement = differences->insert;
    sqlite3_bind_int(statement, 1, (int)record->source);
    sqlite3_bind_int64(statement, 2, record->table);
    bind_text(statement, 3, SPAN(texts, record->key_size));
    bind_text(statement, 4, SPAN(texts + record->key_size, record->tags_size));
    bind_text(statement, 5,
              SPAN(texts + record->key_size + record->tags_size, record->digest_size));
    sqlite3_bind_int64(statement, 6, (int64_t)record->size);
    check(differences, sqlite3_step(statement));
    sqlite3_reset(statement);
}

void row_diff_find(struct row_diff *differences)
{
    FILE *file = differences->sightings;
    if (differences->error != NULL || !check_file(differences, fseek(file, 0, SEEK_SET) == 0))
        return;
    for (struct record record;
         differences->error == NULL && fread(&record, sizeof record, 1, file) == 1;) {
        size_t size = (size_t)record.key_size + record.tags_size + record.digest_size;
        uint8_t *texts = bytes_reserve(&differences->texts, size + 1);
        if (check_file(differences, fread(texts, 1, size, file) == size) &&
            differences->sums[record.group % GROUPS] != 0)
            insert_record(differences, &record, texts);
    }
    if (check_file(differences, !ferror(file) && ftruncate(fileno(file), 0) == 0))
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
