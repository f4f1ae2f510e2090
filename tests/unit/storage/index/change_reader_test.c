/* change_reader_test.c - where a change is and when it was: by guess, by index and by time,
 * compared with the same part before it was sealed. */
#include "tests/kit/node_kit.h"

#include "storage/index/change_reader.h"
#include "tests/kit/test.h"
#include "tests/kit/index_kit.h"

enum { ROWS_MAX = 4000 };

/* What is known of each change by a walk over a part that still grows. */
struct known {
    uint64_t last, ts[ROWS_MAX];
    uint8_t hash[ROWS_MAX][HASH_SIZE];
};

static enum err read_one(struct node *node, uint64_t id, struct change_time *time,
                         uint8_t hash[HASH_SIZE])
{
    struct change_reader reader = {.segments = &node->segments, .records = &node->buffers.records};
    struct change change;
    return change_reader_read(&reader, id, &change, time, hash);
}

static void learn(struct node *node, struct known *known)
{
    struct change_time time;
    *known = (struct known){.last = node->segments.last_id};
    CHECK(known->last < ROWS_MAX);
    for (uint64_t id = 1; id <= known->last; id++) {
        CHECK(read_one(node, id, &time, known->hash[id]) == ERR_NONE);
        known->ts[id] = time.ts;
    }
}

/* Records with `sizes` changes in turn (0: no data), of which each tenth comes some time later; and
 * a second part with one change, so that the first one can be sealed. */
static void open_with(struct node *node, const uint32_t *sizes, uint32_t size_count,
                      uint32_t records)
{
    char data[32];
    node_open(node, 0);
    for (uint32_t handle = 0; handle < 2; handle++) {
        begin_part(node, handle);
        for (uint32_t record = 0; record < (handle == 0 ? records : 1); record++) {
            uint32_t size = sizes[record % size_count];
            node->kit.ts += record % 10 == 0 ? 40 : 0;
            snprintf(data, sizeof data, "record %u.", record);
            take(node,
                 size > 0 ? kit_put(&node->kit, node->kit.last + 1, 1, size, NULL, data)
                          : kit_noop(&node->kit),
                 handle);
        }
    }
}

static uint64_t since(struct node *node, uint64_t ts)
{
    struct change_reader reader = {.segments = &node->segments, .records = &node->buffers.records};
    uint64_t id;
    CHECK(change_reader_find_time(&reader, ts, &id) == ERR_NONE);
    return id;
}

static void check_rows(struct node *node, const struct known *known)
{
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    for (uint64_t turn = 0; turn < known->last; turn++) {
        uint64_t id = 1 + turn * 7919 % known->last;
        CHECK(read_one(node, id, &time, hash) == ERR_NONE);
        CHECK(time.ts == known->ts[id]);
        CHECK(memcmp(hash, known->hash[id], HASH_SIZE) == 0);
    }
}

static void check_times(struct node *node, const struct known *known)
{
    uint64_t id = 1;
    for (uint64_t ts = known->ts[1] - 1; ts <= known->ts[known->last] + 1; ts++) {
        while (id <= known->last && known->ts[id] < ts)
            id++;
        CHECK(since(node, ts) == id);
    }
}

static void check_all(struct node *node, const struct known *known)
{
    check_rows(node, known);
    check_times(node, known);
}

/* A page from `first` on, of which the records are read in one go, and guessed at first. */
static void check_page(struct node *node, const struct known *known, uint64_t first)
{
    segment_set_release(node->segments.handles[0]);
    const struct message_page *page =
        ask(node, (struct message_read){.since = first - 1, .limit = 1000}, NULL);
    struct span rest = page->rows, row, hash;
    struct change change;
    uint64_t id, ts, expected = first;
    CHECK(page->error.size == 0);
    for (; rest.size > 0; expected++) {
        CHECK(wire_take(&rest, &row));
        CHECK(change_row_decode(row, &id, &ts, &hash, &change) == 0);
        CHECK(id == expected);
        CHECK(ts == known->ts[id]);
        CHECK(memcmp(hash.data, known->hash[id], HASH_SIZE) == 0);
    }
    CHECK(page->count == (1000 < known->last + 1 - first ? 1000 : known->last + 1 - first));
    CHECK(expected == first + page->count);
}

static void in_index(struct node *node, const char *sql)
{
    char path[160];
    sqlite3 *db;
    snprintf(path, sizeof path, "%s.index", node->paths[0]);
    CHECK(sqlite3_open(path, &db) == SQLITE_OK);
    CHECK(sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK);
    CHECK(sqlite3_close(db) == SQLITE_OK);
}

static void seal_and_start(struct node *node)
{
    seal_all(node);
    CHECK(node->segments.handles[0]->indexed);
    CHECK(restart(node) == ERR_NONE);
    CHECK(node->segments.handles[0]->indexed);
}

/* ---- tests ---------------------------------------------------------------------------------- */

TEST(rows_and_times_are_those_of_the_open_part)
{
    static const uint32_t single[] = {1}, mixed[] = {1, 3, 0, 1, 2}, only[] = {0, 0, 1};
    static const struct {
        const uint32_t *sizes;
        uint32_t count, records;
    } kinds[] = {{single, 1, 4 * SEGMENT_INDEX_TIME_INTERVAL},
                 {single, 1, 4 * SEGMENT_INDEX_TIME_INTERVAL + 1},
                 {mixed, COUNT_OF(mixed), 1500},
                 {only, COUNT_OF(only), 30}};
    for (size_t kind = 0; kind < COUNT_OF(kinds); kind++) {
        static struct known known;
        struct node node;
        open_with(&node, kinds[kind].sizes, kinds[kind].count, kinds[kind].records);
        learn(&node, &known);
        check_all(&node, &known);
        seal_and_start(&node);
        check_all(&node, &known);
        node_close(&node);
    }
}

/* A part that was cut in its middle, and one whose index was made anew behind the cut. */
TEST(the_first_id_may_be_anywhere_in_a_part)
{
    static const uint32_t single[] = {1};
    static struct known known;
    struct node node;
    open_with(&node, single, 1, 1000);
    learn(&node, &known);
    seal_and_start(&node);
    for (uint64_t first = 1; first < 800; first += 111) {
        node.segments.first_id = first;
        for (uint64_t id = first; id <= known.last; id += 13)
            CHECK(since(&node, known.ts[id]) == id);
        CHECK(since(&node, 1) == first);
        CHECK(since(&node, UINT64_MAX) == known.last + 1);
    }
    node.apply.at.first_id = 300;
    memcpy(node.apply.at.cut_hash, known.hash[299], HASH_SIZE);
    state_buffer_set_mark(&node.flush, &node.apply.at);
    write_state(&node);
    CHECK(index_file_remove(node.paths[0]) == ERR_NONE);
    CHECK(restart(&node) == ERR_NONE);
    seal_all(&node);
    CHECK(node.segments.handles[0]->summary.first_id == 300);
    for (uint64_t id = 300; id <= known.last; id++)
        CHECK(since(&node, known.ts[id]) == id);
    node_close(&node);
}

TEST(what_no_part_holds_is_damage)
{
    struct segment_set segments = {.first_id = 1, .last_id = 3};
    struct change_reader reader = {.segments = &segments};
    uint64_t id;
    CHECK(change_reader_find_time(&reader, 1, &id) == ERR_CORRUPT);
}

/* As many changes as records, but not one each: the guess is wrong, and is not asked again. */
TEST(a_wrong_guess_is_no_wrong_row)
{
    static const uint32_t sizes[] = {1, 1, 0, 2};
    static struct known known;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    struct node node;
    open_with(&node, sizes, COUNT_OF(sizes), 1000);
    learn(&node, &known);
    seal_and_start(&node);
    const struct index_summary *summary = &node.segments.handles[0]->summary;
    CHECK(summary->last_index - summary->first_index == summary->next_id - 1 - summary->first_id);
    CHECK(read_one(&node, 1, &time, hash) == ERR_NONE);
    CHECK(node.segments.handles[0]->index_reader->one_change_per_record);
    CHECK(read_one(&node, 4, &time, hash) == ERR_NONE);
    CHECK(!node.segments.handles[0]->index_reader->one_change_per_record);
    CHECK(memcmp(hash, known.hash[4], HASH_SIZE) == 0);
    check_all(&node, &known);
    for (uint64_t first = 1; first < 40; first++)
        check_page(&node, &known, first);
    node_close(&node);
}

/* What it saves: the rows of an even part are found without a page of runs. */
TEST(the_runs_of_an_even_part_are_not_read)
{
    static const uint32_t single[] = {1};
    static struct known known;
    struct node node;
    open_with(&node, single, 1, 1000);
    learn(&node, &known);
    seal_and_start(&node);
    check_rows(&node, &known);
    CHECK(node.segments.handles[0]->index_reader->runs.size == 0);
    node_close(&node);
}

/* And a time is found without a look at what lies further away than the next time that is kept. */
TEST(a_time_reads_only_near_it)
{
    static const uint32_t single[] = {1};
    static struct known known;
    struct node node;
    open_with(&node, single, 1, 4 * SEGMENT_INDEX_TIME_INTERVAL);
    learn(&node, &known);
    seal_and_start(&node);
    node_damage(node.paths[0], "record 512."); /* id 513, the middle */
    CHECK(restart(&node) == ERR_NONE);
    CHECK(since(&node, known.ts[100]) == 100);
    CHECK(since(&node, known.ts[900]) == 900);
    node_close(&node);
}

/* Reads the changes of the first segment in a scattered order. Returns how many were corrupt. */
static uint64_t read_scattered(struct change_reader *reader, const struct known *known)
{
    uint64_t count = reader->holder->summary.next_id - 1, corrupt = 0;
    for (uint64_t turn = 0; turn < count; turn++) {
        uint64_t id = 1 + turn * 7919 % count;
        struct change change;
        struct change_time time;
        uint8_t hash[HASH_SIZE];
        enum err err = change_reader_read(reader, id, &change, &time, hash);
        corrupt += err == ERR_CORRUPT;
        CHECK(err == ERR_CORRUPT || (err == ERR_NONE && time.ts == known->ts[id] &&
                                     memcmp(hash, known->hash[id], HASH_SIZE) == 0));
    }
    return corrupt;
}

TEST(a_scattered_read_costs_a_bounded_number_of_bytes_for_puts_of_any_size)
{
    static struct known known;
    for (uint32_t size = 1; size <= 700; size += 1 + size / 2) {
        const uint32_t sizes[] = {size, 0, 1, size + 1};
        struct node node;
        open_with(&node, sizes, COUNT_OF(sizes), 8);
        learn(&node, &known);
        seal_and_start(&node);
        struct segment_handle *handle = node.segments.handles[0];
        struct change_reader reader = {
            .segments = &node.segments, .records = &node.buffers.records, .holder = handle};
        CHECK_NUMBER(read_scattered(&reader, &known), 0);
        CHECK(reader.bytes <= known.last * (CHANGE_READER_HELD_BYTES_MIN + 256));
        CHECK(handle->held.size <= node.kit.records.size * 5 / 4);
        node_close(&node);
    }
}

TEST(a_corrupt_record_is_not_held_and_a_released_segment_is_read_again)
{
    static const uint32_t sizes[] = {200};
    static struct known known;
    struct node node;
    char good[160];
    open_with(&node, sizes, 1, 4);
    learn(&node, &known);
    seal_and_start(&node);
    struct segment_handle *handle = node.segments.handles[0];
    struct change_reader reader = {
        .segments = &node.segments, .records = &node.buffers.records, .holder = handle};
    CHECK_NUMBER(read_scattered(&reader, &known), 0);

    char command[400];
    snprintf(good, sizeof good, "%s.good", node.paths[0]);
    snprintf(command, sizeof command, "cp %s %s", node.paths[0], good);
    CHECK(system(command) == 0);
    node_damage(node.paths[0], "record 2.");
    CHECK_NUMBER(read_scattered(&reader, &known), 0);
    segment_set_release(handle);
    CHECK_NUMBER(read_scattered(&reader, &known), 200);

    segment_set_release(handle); /* as a repair does */
    CHECK(rename(good, node.paths[0]) == 0);
    CHECK_NUMBER(read_scattered(&reader, &known), 0);
    node_close(&node);
}

/* An .index of an earlier build has no times, nor has what was made of it. */
TEST(a_file_without_times_is_as_good)
{
    static const uint32_t single[] = {1};
    static struct known known;
    struct segment_index index = {0};
    struct node node;
    open_with(&node, single, 1, 1000);
    learn(&node, &known);
    seal_and_start(&node);
    CHECK(node.segments.handles[0]->summary.times.size == 4 * sizeof(uint64_t));
    in_index(&node, "DROP TABLE times");
    for (int turn = 0; turn < 2; turn++) {
        CHECK(restart(&node) == ERR_NONE);
        struct segment_handle *handle = node.segments.handles[0];
        CHECK(handle->indexed);
        CHECK(handle->summary.times.size == 0);
        check_all(&node, &known);
        segment_set_release(handle);
        segment_index_close(&index);
        CHECK(index_file_load(handle->path, &index) == ERR_NONE);
        CHECK(kit_write_index(handle->path, &index, &handle->summary) == ERR_NONE);
    }
    segment_index_close(&index);
    node_close(&node);
}

/* Damage costs the times, and nothing else of the file. */
TEST(damaged_times_are_not_believed)
{
    static const char *const damages[] = {"UPDATE times SET content = zeroblob(32)",
                                          "UPDATE times SET content = substr(content, 1, 24)",
                                          "UPDATE times SET first = 8"};
    static const uint32_t single[] = {1};
    for (size_t i = 0; i < COUNT_OF(damages); i++) {
        static struct known known;
        struct node node;
        open_with(&node, single, 1, 1000);
        learn(&node, &known);
        seal_and_start(&node);
        CHECK(!node.segments.handles[0]->summary.times_damaged);
        in_index(&node, damages[i]);
        CHECK(restart(&node) == ERR_NONE);
        CHECK(node.segments.handles[0]->indexed);
        CHECK(node.segments.handles[0]->summary.times_damaged);
        CHECK(node.segments.handles[0]->summary.times.size == 0);
        check_all(&node, &known);
        node_close(&node);
    }
}

/* Seals so many changes, each of which has its id as its time, and reads what is kept of that. */
static void seal_synthetic(const char *path, uint64_t count, int more, struct index_summary *read)
{
    static const uint8_t zeros[HASH_SIZE];
    struct index_summary summary = {
        .first_index = 1, .last_index = count, .file.size = DIGEST_SIZE};
    struct segment_index index = {0};
    segment_index_open(&index, 1, zeros);
    for (uint64_t id = 1; id <= count; id++) {
        segment_index_add_run(&index, id);
        segment_index_add_change(&index, id, zeros);
    }
    memset(bytes_reserve(&index.times, 8), 0, 8);
    index.times.size += (size_t)(8 * more);
    CHECK(kit_write_index(path, &index, &summary) == ERR_NONE);
    CHECK(index_summary_read(path, read) == ERR_NONE);
    segment_index_close(&index);
    index_summary_close(&summary);
}

/* More of them than a page holds are in several rows; each is there, or none is believed. */
TEST(times_of_a_large_part_are_all_there_or_none)
{
    enum { COUNT = 3 * (INDEX_FILE_HASH_BLOCK / 8) * SEGMENT_INDEX_TIME_INTERVAL - 5 };
    struct node node = {0}; /* a place for the file */
    struct index_summary summary = {0};
    char command[128];
    strcpy(node.directory, "/tmp/row_test_XXXXXX");
    CHECK(mkdtemp(node.directory) != NULL);
    snprintf(node.paths[0], sizeof node.paths[0], "%s/segment", node.directory);
    seal_synthetic(node.paths[0], COUNT, 0, &summary);
    CHECK(summary.times.size == 3 * INDEX_FILE_HASH_BLOCK);
    for (uint64_t slot = 0; slot < summary.times.size / 8; slot++)
        CHECK(load_u64(summary.times.data + 8 * slot) == 1 + slot * SEGMENT_INDEX_TIME_INTERVAL);
    index_summary_close(&summary);
    in_index(&node, "DELETE FROM times WHERE first = 3840");
    CHECK(index_summary_read(node.paths[0], &summary) == ERR_NONE);
    CHECK(summary.times_damaged && summary.times.size == 0);
    for (int more = -1; more <= 1; more += 2) {
        index_summary_close(&summary);
        seal_synthetic(node.paths[0], 1000, more, &summary);
        CHECK(summary.times_damaged && summary.times.size == 0);
    }
    index_summary_close(&summary);
    snprintf(command, sizeof command, "rm -rf %s", node.directory);
    CHECK(system(command) == 0);
}

TEST_MAIN()
