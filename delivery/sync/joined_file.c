#include "delivery/sync/joined_file.h"

#include "client/program/stop_signal.h"
#include "delivery/sync/overlay.h"
#include "common/file.h"

#include <unistd.h>

struct join {
    struct sqlite_file *database;
    sqlite3_stmt *part;
    struct bytes key;
    struct sha256_state sha256;
    uint64_t size;
};

static void join_close(struct join *join)
{
    sqlite3_finalize(join->part);
    bytes_close(&join->key);
}

static bool has_digest(struct sha256_state *state, const struct split_index *index)
{
    uint8_t digest[HASH_SIZE];
    sha256_end(state, digest);
    return memcmp(digest, index->sha256, sizeof digest) == 0;
}

static enum err add_part(struct join *join, struct span name, uint32_t number, int fd)
{
    struct sqlite_file *database = join->database;
    bool exists;
    sqlite3_reset(join->part);
    const char *key = split_file_part_key(name, number, &join->key);
    TRY(sqlite_file_check(database,
                          checkpoint_tables_bind_text(join->part, 1, bytes_span(&join->key))));
    TRY(sqlite_file_next(database, join->part, &exists));
    if (!exists)
        return failure_set(database->failure, ERR_CONFIG, "a part of a large file is missing: %s",
                           key);
    struct span data = sqlite_file_column(join->part, 0);
    sha256_add(&join->sha256, data);
    join->size += data.size;
    return file_write_all(fd, data) ? ERR_NONE : failure_set_errno(database->failure, "write", key);
}

enum err joined_file_write(struct sqlite_file *database, struct span name,
                           const struct split_index *index, int fd)
{
    SCOPED(join) join = {.database = database};
    TRY(sqlite_file_prepare(database, OVERLAY_SELECT("data", "key = ?1"), &join.part));
    sha256_begin(&join.sha256);
    /* Stop once the declared size is exceeded. Otherwise an index that lists the same parts many
     * times could fill the disk. */
    for (uint32_t i = 0; i < index->part_count && join.size <= index->size; i++)
        TRY(stop_signal_received() ? ERR_ABORTED : add_part(&join, name, index->parts[i], fd));
    if (join.size != index->size || !has_digest(&join.sha256, index))
        return failure_set(database->failure, ERR_CONFIG,
                           "the parts of a large file do not match its index: %.*s", (int)name.size,
                           (const char *)name.data);
    return ERR_NONE;
}

bool joined_file_equals(const struct split_index *index, int fd)
{
    uint8_t buffer[KiB(64)];
    struct sha256_state sha256;
    ssize_t size;
    sha256_begin(&sha256);
    while ((size = read(fd, buffer, sizeof buffer)) > 0)
        sha256_add(&sha256, SPAN(buffer, (size_t)size));
    return size == 0 && has_digest(&sha256, index);
}
