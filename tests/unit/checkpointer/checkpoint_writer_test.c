/* Random logs: the file equals the fold of the log, and has the same bytes whatever it was made
 * from. */
#include "checkpointer/checkpoint_writer.h"

#include "checkpointer/local_file.h"
#include "common/clock.h"
#include "protocol/wire.h"
#include "tests/kit/test.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { CHANGES = 3000, KEYS = 400, DATA_MAX = 20000 };

struct log_change {
    struct ca_row row;
    uint32_t number; /* of its key */
    char key[24];
    struct ca_bytes tags[2];
    char data[64];
};

static uint64_t seed = 22;

static uint32_t next_random(void)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(seed >> 33);
}

static char directory[64];
static struct log_change changes[CHANGES + 1];
static uint8_t large[DATA_MAX];
static struct bytes headers;

static const char *path_of(const char *name)
{
    static char paths[64][128];
    static unsigned next;
    char *path = paths[next++ % COUNT_OF(paths)];
    snprintf(path, sizeof paths[0], "%s/%s", directory, name);
    return path;
}

static struct ca_bytes bytes_of(const char *text)
{
    return (struct ca_bytes){text, strlen(text)};
}

/* Change `id` of a log in which keys are changed again, deleted, and absent. */
static void make_change(uint64_t id)
{
    struct log_change *change = &changes[id];
    uint32_t key = change->number = next_random() % KEYS;
    snprintf(change->key, sizeof change->key, key == 0 ? "" : "lamp/%u", key);
    snprintf(change->data, sizeof change->data, "data of %u", (unsigned)id);
    change->tags[0] = bytes_of("a \"quoted\" tag");
    change->tags[1] = bytes_of("coke/1");
    change->row = (struct ca_row){
        .id = id,
        .ts = 1000 + id,
        .type = id % 7,
        .has_key = id % 13 != 0,
        .key = bytes_of(change->key),
        .removes = id % 13 != 0 && id % 5 == 0,
        .data = id % 97 == 0 ? (struct ca_bytes){large, next_random() % DATA_MAX}
                             : bytes_of(change->data),
        .tags = change->tags,
        .tag_count = id % 3,
    };
    if (id % 4 == 0)
        change->row.headers = (struct ca_bytes){headers.data, headers.size};
    if (id % 6 == 0)
        change->row.ctype = bytes_of("text/plain");
}

static int open_directory(void **state)
{
    strcpy(directory, "/tmp/checkpoint_writer_XXXXXX");
    for (size_t i = 0; i < sizeof large; i++)
        large[i] = (uint8_t)next_random();
    wire_pack_map(&headers, 1);
    wire_pack_text(&headers, SPAN_TEXT("name"));
    wire_pack_text(&headers, SPAN_TEXT("value"));
    for (uint64_t id = 1; id <= CHANGES; id++)
        make_change(id);
    return mkdtemp(directory) != NULL ? 0 : -1;
}

static int close_directory(void **state)
{
    local_file_remove_others(directory, NULL);
    bytes_close(&headers);
    return rmdir(directory);
}

static struct checkpoint_about about_of(uint64_t id)
{
    return (struct checkpoint_about){
        .cluster = {1, 2}, .history = 7, .scope = "*", .id = id, .ts = 1000 + id, .hash = {3}};
}

/* Adds the changes at these positions, in this order, and writes the file. */
static void build(const char *base, const uint64_t *ids, uint64_t count, uint64_t newest,
                  const char *to)
{
    SCOPED(checkpoint_writer) file = {0};
    struct checkpoint_about about = about_of(newest);
    CHECK(checkpoint_writer_open(&file, path_of("draft"), base) == ERR_NONE);
    for (uint64_t i = 0; i < count; i++)
        CHECK(checkpoint_writer_add(&file, &changes[ids[i]].row) == ERR_NONE);
    CHECK(checkpoint_writer_write(&file, &about, to) == ERR_NONE);
}

static void list_ids(uint64_t from, uint64_t to, uint64_t *ids)
{
    for (uint64_t id = from; id <= to; id++)
        ids[id - from] = id;
}

static void shuffle(uint64_t *ids, uint64_t count)
{
    for (uint64_t i = count; i > 1; i--) {
        uint64_t other = next_random() % i, id = ids[i - 1];
        ids[i - 1] = ids[other];
        ids[other] = id;
    }
}

static void reverse(uint64_t *ids, uint64_t count)
{
    for (uint64_t i = 0; i < count / 2; i++) {
        uint64_t id = ids[i];
        ids[i] = ids[count - 1 - i];
        ids[count - 1 - i] = id;
    }
}

static bool is_equal(const char *a, const char *b)
{
    uint8_t one[32], other[32];
    uint64_t bytes, other_bytes;
    CHECK(local_file_sum(a, one, &bytes) == ERR_NONE && bytes > 0);
    CHECK(local_file_sum(b, other, &other_bytes) == ERR_NONE);
    return bytes == other_bytes && memcmp(one, other, sizeof one) == 0;
}

static uint64_t slow_yields, resumed_us, worked_us;

/* Replaces that of libc. On a busy machine, a yield takes this long. */
int sched_yield(void)
{
    if (resumed_us > 0 && worked_us == 0)
        worked_us = clock_now_us() - resumed_us;
    if (slow_yields > 0) {
        slow_yields--;
        usleep(16000);
        resumed_us = clock_now_us();
    }
    return 0;
}

TEST(after_a_slow_yield_it_works_for_a_while_and_then_yields_again)
{
    static uint64_t ids[CHANGES];
    list_ids(1, CHANGES, ids);
    slow_yields = 1;
    build(NULL, ids, CHANGES, CHANGES, path_of("busy"));
    CHECK(worked_us >= 1000);
}

TEST(equal_states_give_equal_bytes_from_each_kind_of_base)
{
    static uint64_t ids[CHANGES];
    const char *first = path_of("first"), *second = path_of("second");
    list_ids(1, CHANGES, ids);
    build(NULL, ids, CHANGES, CHANGES, first);
    reverse(ids, CHANGES);
    build(NULL, ids, CHANGES, CHANGES, second);
    CHECK(is_equal(first, second));
    shuffle(ids, CHANGES);
    build(NULL, ids, CHANGES, CHANGES, second);
    CHECK(is_equal(first, second));
    for (uint64_t middle = 100; middle < CHANGES; middle += 1400) { /* in two steps */
        const char *base = path_of("base");
        list_ids(1, middle, ids);
        build(NULL, ids, middle, middle, base);
        CHECK(!is_equal(first, base));
        list_ids(middle + 1, CHANGES, ids);
        reverse(ids, CHANGES - middle);
        build(base, ids, CHANGES - middle, CHANGES, second);
        CHECK(is_equal(first, second));
    }
}

/* The newest change of each key; 0: it has none, or was removed. */
static void fold(uint64_t newest[KEYS])
{
    for (uint64_t id = 1; id <= CHANGES; id++) {
        const struct ca_row *row = &changes[id].row;
        if (row->has_key && row->key.size > 0)
            newest[changes[id].number] = row->removes ? 0 : id;
    }
}

static void check_row(sqlite3_stmt *rows, const struct log_change *change)
{
    const struct ca_row *row = &change->row;
    static const char *const tags[] = {"[]", "[\"a \\\"quoted\\\" tag\"]",
                                       "[\"a \\\"quoted\\\" tag\",\"coke/1\"]"};
    CHECK(strcmp((const char *)sqlite3_column_text(rows, 1), change->key) == 0);
    CHECK((uint64_t)sqlite3_column_int64(rows, 2) == row->ts);
    CHECK((uint64_t)sqlite3_column_int64(rows, 3) == row->type);
    CHECK(strcmp((const char *)sqlite3_column_text(rows, 4), tags[row->tag_count]) == 0);
    const char *text = (const char *)sqlite3_column_text(rows, 5);
    CHECK(row->headers.size > 0 ? strcmp(text, "{\"name\":\"value\"}") == 0 : text == NULL);
    CHECK((sqlite3_column_type(rows, 6) == SQLITE_NULL) == (row->ctype.size == 0));
    CHECK(sqlite3_column_type(rows, 8) == (row->id % 97 == 0 ? SQLITE_BLOB : SQLITE_TEXT));
    CHECK((size_t)sqlite3_column_bytes(rows, 8) == row->data.size);
    CHECK(memcmp(sqlite3_column_blob(rows, 8), row->data.data, row->data.size) == 0);
}

TEST(the_file_has_the_newest_change_of_each_key)
{
    static uint64_t ids[CHANGES], newest[KEYS];
    uint64_t count = 0, found = 0;
    sqlite3 *db;
    sqlite3_stmt *rows;
    list_ids(1, CHANGES, ids);
    build(NULL, ids, CHANGES, CHANGES, path_of("file"));
    fold(newest);
    for (uint64_t key = 0; key < KEYS; key++)
        count += newest[key] != 0;
    CHECK(sqlite3_open_v2(path_of("file"), &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK);
    CHECK(sqlite3_prepare_v2(db, "SELECT * FROM changes ORDER BY id", -1, &rows, NULL) == 0);
    while (sqlite3_step(rows) == SQLITE_ROW) {
        uint64_t id = (uint64_t)sqlite3_column_int64(rows, 0);
        CHECK(newest[changes[id].number] == id);
        check_row(rows, &changes[id]);
        found++;
    }
    CHECK(found == count && count > 100);
    sqlite3_finalize(rows);
    CHECK(sqlite3_prepare_v2(db, "PRAGMA integrity_check", -1, &rows, NULL) == 0);
    CHECK(sqlite3_step(rows) == SQLITE_ROW);
    CHECK(strcmp((const char *)sqlite3_column_text(rows, 0), "ok") == 0);
    sqlite3_finalize(rows);
    CHECK(sqlite3_close(db) == SQLITE_OK);
}

TEST(a_base_that_is_no_checkpoint_or_a_newer_one_is_refused)
{
    struct checkpoint_writer file = {0};
    FILE *text = fopen(path_of("text"), "w");
    CHECK(fputs("this is not a database, however long it may be", text) >= 0);
    CHECK(fclose(text) == 0);
    CHECK(checkpoint_writer_open(&file, path_of("draft"), path_of("text")) == ERR_CORRUPT);
    checkpoint_writer_close(&file);
    CHECK(checkpoint_writer_open(&file, path_of("draft"), path_of("nowhere")) == ERR_NOT_FOUND);
    checkpoint_writer_close(&file);
    build(NULL, NULL, 0, 0, path_of("newer"));
    sqlite3 *db;
    CHECK(sqlite3_open(path_of("newer"), &db) == SQLITE_OK);
    CHECK(sqlite3_exec(db, "PRAGMA user_version = 2", NULL, NULL, NULL) == SQLITE_OK);
    CHECK(sqlite3_close(db) == SQLITE_OK);
    CHECK(checkpoint_writer_open(&file, path_of("draft"), path_of("newer")) == ERR_VERSION);
    checkpoint_writer_close(&file);
}

int main(void)
{
    return tests_run(open_directory, close_directory);
}
