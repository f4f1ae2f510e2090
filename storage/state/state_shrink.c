#include "storage/state/state_shrink.h"

#include "common/file.h"
#include "storage/file/disk_io.h"
#include "storage/file/disk_space.h"
#include "storage/file/slow_delete.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>

/* SQLite searches the freelist for each page that it releases, so a step releases fewer pages when
 * the freelist is long. */
enum { STEP_PAGES_MAX = 256, STEP_SEARCHED_PAGES = 4 << 20 };

enum { REWRITE_BYTES_MAX = 128 << 20 };

struct pages {
    uint64_t total, free;
    bool can_release;
};

static enum err count_pages(struct store *store, struct pages *pages)
{
    uint64_t mode;
    *pages = (struct pages){0};
    TRY(store_read_number(store, "PRAGMA auto_vacuum", &mode));
    TRY(store_read_number(store, "PRAGMA page_count", &pages->total));
    pages->can_release = mode != 0;
    return store_read_number(store, "PRAGMA freelist_count", &pages->free);
}

static uint64_t surplus_of(const struct store *store, struct pages pages)
{
    uint64_t used = pages.total - min_u64(pages.free, pages.total);
    uint64_t wanted = max_u64(used + used / 4, STATE_SHRINK_BYTES_MIN / store->schema->page_size);
    return pages.total - min_u64(wanted, pages.total);
}

static enum err release_pages(struct store *store, struct pages pages, uint64_t wanted)
{
    char sql[64];
    uint64_t count = min_u64(wanted, min_u64(STEP_SEARCHED_PAGES / pages.free + 1, STEP_PAGES_MAX));
    sqlite3_snprintf(sizeof sql, sql, "PRAGMA incremental_vacuum(%d)", (int)count);
    TRY(store_begin(store));
    enum err err = store_run(store, sql);
    if (err == ERR_NONE)
        err = store_commit(store);
    if (err != ERR_NONE)
        store_rollback(store);
    return err;
}

static enum err vacuum(struct store *store)
{
    int limit = sqlite3_limit(store->db, SQLITE_LIMIT_ATTACHED, 1);
    enum err err = store_run(store, "PRAGMA auto_vacuum = INCREMENTAL; VACUUM");
    sqlite3_limit(store->db, SQLITE_LIMIT_ATTACHED, limit);
    store->has_torn_wal = err == ERR_NOSPACE;
    return err;
}

/* Shrinks the file with VACUUM, if more than half of its pages are free. VACUUM builds the new
 * content in memory and commits it through the WAL, so it is skipped unless the used pages fit both
 * in memory and on the disk. */
static enum err rewrite(struct store *store, struct pages pages)
{
    uint64_t bytes = (pages.total - min_u64(pages.free, pages.total)) * store->page_size;
    if (pages.free <= pages.total / 2 || bytes > REWRITE_BYTES_MAX ||
        !disk_space_is_free(store->path, bytes + DISK_SPACE_MARGIN_BYTES))
        return ERR_NONE;
    TRY(store_empty_wal(store));
    return vacuum(store);
}

enum err state_shrink_step(struct store *store, enum state_shrink *phase)
{
    struct pages pages;
    bool was_running = *phase == STATE_SHRINK_RUNNING;
    *phase = STATE_SHRINK_IDLE;
    TRY(count_pages(store, &pages));
    if (!pages.can_release || (!was_running && pages.free <= pages.total / 2))
        return ERR_NONE;
    uint64_t surplus = surplus_of(store, pages);
    if (surplus == 0) {
        *phase = was_running ? STATE_SHRINK_DONE : STATE_SHRINK_IDLE;
        return ERR_NONE;
    }
    TRY(release_pages(store, pages, surplus));
    *phase = STATE_SHRINK_RUNNING;
    return ERR_NONE;
}

enum err state_shrink_fully(struct store *store, bool *done)
{
    struct pages pages;
    *done = true;
    TRY(count_pages(store, &pages));
    if (pages.free == 0)
        return ERR_NONE;
    if (!pages.can_release)
        return rewrite(store, pages);
    TRY(release_pages(store, pages, pages.free));
    *done = false;
    return ERR_NONE;
}

/* VACUUM's temporary copy of the database contains private values, so it is created next to
 * state.db instead of in the system's temporary directory. Changing the global
 * sqlite3_temp_directory is safe, because no other connection of a node uses temporary files. */
enum err state_shrink_rewrite(struct store *store)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s", store->path);
    TRY(store_set_spill(store, store->schema->cache_kib));
    sqlite3_temp_directory = dirname(path);
    enum err err = store_run(store, "PRAGMA temp_store = FILE");
    if (err == ERR_NONE)
        err = vacuum(store);
    sqlite3_temp_directory = NULL;
    TRY(store_run(store, "PRAGMA temp_store = MEMORY"));
    TRY(store_set_spill(store, 0));
    return err;
}

/* Syncs the WAL explicitly, because SQLite does not sync the truncation. Opening the file here is
 * safe, because SQLite holds no lock on the WAL. */
enum err state_shrink_erase_wal(struct store *store)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s-wal", store->path);
    if (disk_space_of_file(path, "") > SLOW_DELETE_BYTES)
        TRY(store_shorten_wal(store));
    TRY(store_empty_wal(store));
    return file_sync(path) ? ERR_NONE : disk_io_refused(errno, "wal_not_synced", path);
}
