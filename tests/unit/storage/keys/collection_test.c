/* collection_test.c - of each key the newest change: here, in the state, and both at once; compared
 * with a plain table. */
#include "tests/kit/node_kit.h"
#include "tests/kit/test.h"

enum { KEYS = 40, DATA_MAX = 64 };

/* What must be there. */
struct table {
    uint64_t id[KEYS];
    bool removed[KEYS];
};

static struct span name_of(uint32_t number, char text[16])
{
    snprintf(text, 16, "%s/%02u", number % 2 ? "odd" : "even", number);
    return SPAN_TEXT(text);
}

/* One put of one change of a key. */
static void put_key(struct node *node, struct table *table, uint32_t number, bool removes)
{
    char text[16], data[DATA_MAX];
    struct bytes body = {0};
    uint64_t n = node->kit.last + 1;
    snprintf(data, sizeof data, "value %llu", (unsigned long long)n);
    struct change change = {
        .has_key = true, .removes = removes, .key = name_of(number, text), .data = SPAN_TEXT(data)};
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    take(node, kit_raw(&node->kit, n, 1, bytes_span(&body)), 0);
    bytes_close(&body);
    table->id[number] = node->apply.at.last_id;
    table->removed[number] = removes;
}

static enum err scan(struct node *node, struct span after, const char *prefix, uint64_t limit,
                     struct bytes *rows, struct bytes *next, struct collection_page *page)
{
    *page = (struct collection_page){.after = after,
                                     .prefix = SPAN_TEXT(prefix),
                                     .limit = limit,
                                     .bytes = COLLECTION_BYTES_MAX,
                                     .rows = rows,
                                     .next = next};
    return collection_scan(&node->flush.collection, &node->state.keys, page);
}

static void check_rows(const struct table *table, struct span rows, const char *prefix,
                       uint32_t *order, uint32_t *at)
{
    struct change change;
    uint64_t id, ts;
    struct span hash, row;
    while (rows.size > 0) {
        char text[16];
        CHECK(wire_take(&rows, &row));
        CHECK(change_row_decode(row, &id, &ts, &hash, &change) == 0);
        while (table->id[order[*at]] == 0 || table->removed[order[*at]] ||
               memcmp(name_of(order[*at], text).data, prefix, strlen(prefix)) != 0)
            ++*at;
        CHECK(span_equal(change.key, name_of(order[*at], text)));
        CHECK(id == table->id[order[*at]]);
        ++*at;
    }
}

/* All keys in order, page by page, none twice, none missing. */
static void check_scan(struct node *node, const struct table *table, const char *prefix,
                       uint64_t limit)
{
    uint32_t order[KEYS + 1], at = 0, expected = 0;
    struct bytes rows = {0}, next = {0}, after = {0};
    struct collection_page page;
    uint64_t seen = 0;
    for (uint32_t i = 0; i < KEYS; i++) /* even/.. before odd/.. */
        order[i] = i < KEYS / 2 ? 2 * i : 2 * (i - KEYS / 2) + 1;
    order[KEYS] = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        char text[16];
        bool below = memcmp(name_of(i, text).data, prefix, strlen(prefix)) == 0;
        expected += below && table->id[i] > 0 && !table->removed[i];
    }
    do {
        CHECK(scan(node, bytes_span(&after), prefix, limit, &rows, &next, &page) == 0);
        CHECK(page.count <= limit);
        check_rows(table, bytes_span(&rows), prefix, order, &at);
        CHECK(next.size == 0 || memcmp(next.data, prefix, strlen(prefix)) == 0);
        seen += page.count;
        bytes_clear(&after);
        bytes_append_span(&after, bytes_span(&next));
    } while (!page.at_end);
    CHECK(seen == expected);
    bytes_close(&rows);
    bytes_close(&next);
    bytes_close(&after);
}

static void check_keys(struct node *node, const struct table *table)
{
    struct state_key row;
    char text[16];
    for (uint32_t i = 0; i < KEYS; i++) {
        CHECK(collection_find(&node->flush.collection, &node->state.keys, name_of(i, text), &row) ==
              ERR_NONE);
        CHECK(row.id == table->id[i]);
        CHECK(row.removed == table->removed[i]);
    }
    check_scan(node, table, "", 7);
    check_scan(node, table, "", 1000);
    check_scan(node, table, "odd/", 3);
    check_scan(node, table, "even/1", 4);
    check_scan(node, table, "none", 4);
}

TEST(a_collection_is_a_table_of_the_newest)
{
    struct node node;
    struct table table = {0};
    uint32_t chance = 12345;
    node_open(&node, 1);
    check_keys(&node, &table);
    node.filling = true;
    CHECK(store_begin(&node.files[0]->store) == ERR_NONE);
    for (uint32_t i = 0; i < 600; i++) {
        chance = chance * 1103515245 + 12345;
        put_key(&node, &table, (chance >> 16) % KEYS, (chance >> 8) % 4 == 0);
        if (i % 50 == 20)
            check_keys(&node, &table);
        if (i % 97 == 50)
            write_state(&node); /* what is written and what is not are seen alike */
    }
    check_keys(&node, &table);
    write_state(&node);
    check_keys(&node, &table);
    CHECK(store_commit(&node.files[0]->store) == ERR_NONE);
    node_close(&node);
}

/* While a flush runs, its changes are in a second collection behind the one that takes new ones. */
TEST(a_key_that_is_also_in_a_running_flush_is_listed_once_with_its_newest_change)
{
    struct node node;
    struct table table = {0};
    SCOPED(collection) older = {0};
    node_open(&node, 1);
    for (uint32_t layer = 0; layer < 3; layer++) { /* state.db, the flush, and the newer changes */
        for (uint32_t key = 0; key < KEYS; key++)
            if (key >> layer & 1)
                put_key(&node, &table, key, key / 8 == layer);
        if (layer == 0)
            write_state(&node);
        if (layer == 1) {
            older = node.flush.collection;
            node.flush.collection = (struct collection){.older = &older};
        }
    }
    check_keys(&node, &table);
    node_close(&node);
}

/* R9: after put, put, delete of one key the collection is empty and the log holds three changes. */
TEST(a_deleted_key_is_gone_and_its_changes_stay)
{
    struct node node;
    struct table table = {0};
    struct state_key row;
    char text[16];
    node_open(&node, 1);
    uint64_t before = node.apply.at.last_id;
    put_key(&node, &table, 3, false);
    put_key(&node, &table, 3, false);
    put_key(&node, &table, 3, true);
    for (int written = 0; written < 2; written++) {
        CHECK(collection_find(&node.flush.collection, &node.state.keys, name_of(3, text), &row) ==
              ERR_NONE);
        CHECK(row.removed && row.id == before + 3);
        check_keys(&node, &table);
        const struct message_page *page =
            ask(&node, (struct message_read){.since = before, .limit = 10}, NULL);
        CHECK(page->count == 3);
        page = ask(&node, (struct message_read){.since = before, .latest = true}, NULL);
        CHECK(page->count == 1); /* R11: only the newest, which says that it is gone */
        CHECK(page->at_end);
        write_state(&node);
    }
    node_close(&node);
}

TEST(a_flipped_bit_is_an_error)
{
    struct node node;
    struct table table = {0};
    struct state_key row;
    char text[16];
    node_open(&node, 1);
    put_key(&node, &table, 5, false);
    write_state(&node);
    CHECK(sqlite3_exec(node.state.store.db, "UPDATE keys SET id = id + 1", NULL, NULL, NULL) ==
          SQLITE_OK);
    CHECK(collection_find(&node.flush.collection, &node.state.keys, name_of(5, text), &row) ==
          ERR_CORRUPT);
    node_close(&node);
}

/* S10: deleted keys show nothing, and are read all the same, with whatever data their change has.
 */
TEST(a_page_of_deleted_keys_reads_little)
{
    enum { DELETED = 300, SIZE = 64 << 10 };
    struct node node;
    struct bytes rows = {0}, next = {0}, after = {0};
    struct collection_page page = {0};
    uint8_t *data = bytes_zeroed(SIZE, 1), hash[HASH_SIZE] = {0};
    uint32_t pages = 0, least = DELETED * (SIZE >> 10) / (COLLECTION_READ_MAX >> 10);
    node_open(&node, 0);
    for (uint32_t i = 0; i < DELETED; i++) {
        char text[16];
        struct change change = {
            .has_key = true, .removes = true, .key = name_of(i, text), .data = SPAN(data, SIZE)};
        collection_add(&node.flush.collection, &change, i + 1, 1, hash, (struct value_ref){0});
    }
    for (; !page.at_end; pages++) {
        CHECK(scan(&node, bytes_span(&after), "", 10000, &rows, &next, &page) == 0);
        CHECK(page.count == 0);
        CHECK(page.at_end || span_compare(bytes_span(&next), bytes_span(&after)) > 0);
        bytes_clear(&after);
        bytes_append_span(&after, bytes_span(&next));
    }
    CHECK(pages > least && pages <= least + 2);
    bytes_close(&rows);
    bytes_close(&next);
    bytes_close(&after);
    bytes_free(data);
    node_close(&node);
}

TEST_MAIN()

/* Whether an old deletion is read depends on flushes, and on the deletions of other tenants. */
TEST(the_last_page_does_not_name_a_deletion_that_could_have_been_skipped)
{
    struct node node;
    struct bytes rows = {0}, next = {0};
    struct collection_page page;
    uint8_t hash[HASH_SIZE] = {0};
    const struct change kept = {.has_key = true, .key = SPAN_TEXT("a")};
    const struct change deleted = {.has_key = true, .removes = true, .key = SPAN_TEXT("b")};
    node_open(&node, 0);
    collection_add(&node.flush.collection, &kept, 1, 1, hash, (struct value_ref){0});
    collection_add(&node.flush.collection, &deleted, 2, 1, hash, (struct value_ref){0});
    CHECK(scan(&node, SPAN_TEXT(""), "", 10, &rows, &next, &page) == ERR_NONE);
    CHECK(page.at_end && page.count == 1 && span_is(bytes_span(&next), "a"));
    bytes_close(&rows);
    bytes_close(&next);
    node_close(&node);
}
