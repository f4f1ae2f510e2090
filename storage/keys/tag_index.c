#include "storage/keys/tag_index.h"

#include "common/clock.h"
#include "protocol/log/filter.h"
#include "storage/file/columns.h"

/* A change is listed under each of its tags, and under the shortest paths above each. A term with a
 * longer path is looked up under its beginning. */
enum { PATHS_MAX = 4 };

enum err tag_index_open(struct tag_index *index, const char *path)
{
    struct store *store = &index->store;
    random_fill(index->hash_key, sizeof index->hash_key);
    TRY(store_open_scratch(store, path));
    TRY(store_run(store, "CREATE TABLE uses(term, id, key, PRIMARY KEY(term, id)) WITHOUT ROWID"));
    TRY(store_prepare(store, "INSERT OR IGNORE INTO uses VALUES(?1, ?2, ?3)", &index->add));
    return store_prepare(store,
                         "SELECT id, key FROM uses WHERE term = ?1 AND id > ?2 ORDER BY id LIMIT 1",
                         &index->find);
}

void tag_index_close(struct tag_index *index)
{
    sqlite3_finalize(index->add);
    sqlite3_finalize(index->find);
    store_close(&index->store);
    *index = (struct tag_index){0};
}

static void bind_use(const struct tag_index *index, sqlite3_stmt *statement, struct span text,
                     uint64_t id)
{
    bind_u64(statement, 1, hash_keyed(index->hash_key, text) >> 1);
    bind_u64(statement, 2, id);
}

static enum err add_use(struct tag_index *index, struct span text, uint64_t id, struct span key)
{
    bind_use(index, index->add, text, id);
    bind_blob(index->add, 3, key);
    return store_step(&index->store, index->add, NULL);
}

enum err tag_index_add(struct tag_index *index, uint64_t id, const struct change *change)
{
    if (!change->has_key || change->removes)
        return ERR_NONE;
    for (uint32_t i = 0; i < change->tags.count; i++) {
        struct span tag = change->tags.at[i];
        for (size_t size = 1, paths = 0; size < tag.size && paths < PATHS_MAX; size++) {
            if (tag.data[size - 1] != '/')
                continue;
            TRY(add_use(index, SPAN(tag.data, size), id, change->key));
            paths++;
        }
        TRY(add_use(index, tag, id, change->key));
    }
    return ERR_NONE;
}

static struct span listed_text(struct span term)
{
    struct span path;
    if (!filter_is_prefix(term, &path))
        return term;
    for (size_t size = 1, paths = 0; size < path.size; size++)
        if (path.data[size - 1] == '/' && ++paths == PATHS_MAX)
            return SPAN(path.data, size);
    return path;
}

enum err tag_index_find(struct tag_index *index, struct span term, uint64_t since, uint64_t *id,
                        struct bytes *key)
{
    bool found;
    bind_use(index, index->find, listed_text(term), since);
    TRY(store_step(&index->store, index->find, &found));
    *id = found ? column_u64(index->find, 0) : UINT64_MAX;
    if (found)
        bytes_assign(key, column_blob(index->find, 1));
    sqlite3_reset(index->find);
    return ERR_NONE;
}
